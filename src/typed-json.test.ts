import { describe, expect, it } from 'vitest';
import { Random } from '../test/support/random.ts';
import { parseTypedJson } from './typed-json.ts';

describe('JSON that people write', () => {
  it.each([
    ['{"a": 1,}', 'no comma may stand before "}" (line 1, column 8)'],
    ['{\n  "a": [1,\n  2,\n  ]}', 'no comma may stand before "]" (line 3, column 4)'],
    ['{"a": 1 // one\n}', 'JSON has no comments (line 1, column 9)'],
    ['# ours\n{}', 'JSON has no comments (line 1, column 1)'],
    ['{\r\n  “a”: 1}', 'a text begins with a double quote ("), and not with "“" (U+201C) (line 2, column 3)'],
    ['{"a”: "b"}', 'a text ends with a double quote ("), and not with a typographic one (line 1, column 4)'],
    ["{'a': 1}", `not with "'" (line 1, column 2)`],
    ['{"a": "b\n"}', 'no closing quote on its line (line 1, column 7)'],
    ['{"a": 1\n "b": 2}', `'"' stands where "," or "}" must be (line 2, column 2)`],
    ['{"a" = 1}', '"=" stands where ":" and a value must be (line 1, column 6)'],
    ['{a: 1}', 'a word without quotes stands where a key in double quotes must be (line 1, column 2)'],
    ['{"a": True}', 'a word without quotes stands where a value must be (line 1, column 7)'],
    ['{"a": 010}', 'a number is not written as in 10000 or 0.5 (line 1, column 7)'],
    ['{"a": 1,\u00a0"b": 2}', 'an invisible character (U+00A0) stands where a key'],
    ['{"a": "C:\\dir"}', 'a "\\" in a text must be written twice (line 1, column 10)'],
    ['{"a": {"b": 1}', 'this "{" is not closed (line 1, column 1)'],
    ['{"a": 1} {"a": 2}', '"{" stands where the end must be (line 1, column 10)'],
    [' \n', 'it is empty'],
    ['['.repeat(100_000), 'brackets are open'],
  ])('says where a mistake is, and the cause: %j', (json, message) => {
    expect(() => parseTypedJson(json)).toThrow(message);
  });

  it('is read as JSON.parse reads it, and refused where that refuses it', () => {
    const random = new Random(7);
    const parts = [
      '{',
      '}',
      '[',
      ']',
      ',',
      ':',
      '"',
      '"a"',
      '"b\\u00e9\\n"',
      '1',
      '-0.5e3',
      'true',
      'null',
      ' ',
      '\n',
      '\\',
    ];
    const formOf = (depth: number): unknown => {
      const kind = random.below(depth > 3 ? 4 : 6);
      if (kind < 4)
        return [null, random.below(2) === 1, random.below(1e6) / 8, `“ü"\\\n${random.below(99)}`][kind];
      const items = Array.from({ length: random.below(4) }, () => formOf(depth + 1));
      return kind === 4 ? items : Object.fromEntries(items.map((item, index) => [`k${index}`, item]));
    };
    const readBy = (parse: (json: string) => unknown, json: string): unknown => {
      try {
        return { value: parse(json) };
      } catch {
        return 'refused';
      }
    };
    for (let round = 0; round < 3000; round += 1) {
      const good = JSON.stringify(formOf(0), null, random.below(3));
      const at = random.below(good.length);
      const json =
        random.below(2) === 0
          ? good
          : good.slice(0, at) + random.pick(parts) + good.slice(at + random.below(2));
      const read = readBy(parseTypedJson, json);
      expect(read, json).toEqual(readBy(JSON.parse, json));
    }
  });
});

it('takes the last value of a repeated key, and warns', () => {
  const warnings: string[] = [];
  expect(parseTypedJson('{"a": 1, "a": 2}', (warning) => warnings.push(warning))).toEqual({ a: 2 });
  expect(warnings).toEqual(['the key "a" is there twice, and this one counts (line 1, column 10)']);
});
