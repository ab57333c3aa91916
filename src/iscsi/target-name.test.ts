import { describe, expect, it } from 'vitest';
import { findTargetNameMistake, parseTargetName, parseTargetNames } from './target-name.ts';

const name = 'iqn.2026-11.org.example:array';
const other = 'naa.52004567BA64678D';

describe('names of targets', () => {
  it.each([
    `${name},${other}`,
    ` ${name} ; ${other};`,
    `${name}\n${other}\n`,
    `${name} ${other} ${name.toUpperCase()}`,
  ])('are read from %j, once each', (list) => {
    expect(parseTargetNames(list, 'iqns').map((each) => each.toLowerCase())).toEqual([
      name,
      other.toLowerCase(),
    ]);
  });

  it('may be all', () => {
    expect(parseTargetNames('*', 'iqns')).toEqual(['*']);
  });

  it.each([
    [`"${name}"`, `'"' at position 1`],
    ['iqn.2026–11.org.example:array', '"–" (U+2013) at position 9'],
    [`${name}\u00ad`, 'an invisible character (U+00AD) at position 30'],
    ['iqn.2026-11.org.example%3Aarray', '"%" at position 24'],
    ['192.0.2.10:3260', 'the address of a portal'],
    ['iqn.x:{a}*', '"{" at position 7'],
    ['iqn.x:a;b', '";" at position 8'],
    ['1', 'only a number'],
  ])('are taken as they are, and their likely mistake is known: %j', (text, cause) => {
    expect(parseTargetNames(text, 'iqns')).toEqual([text]);
    expect(findTargetNameMistake(text)).toContain(cause);
  });

  it('says which name of a list is impossible', () => {
    expect(() => parseTargetNames(`${name},iqn.x y`, 'iqns')).toThrow(
      /Name 2 of iqns.*a space at position 6/,
    );
    expect(() => parseTargetName('')).toThrow('empty');
  });
});
