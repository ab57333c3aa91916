/**
 * Parses JSON that people write. The messages of JSON.parse quote the text, which may contain secrets.
 * This parser names the place and the usual cause of a mistake instead.
 */
import { describeCharacter } from './typed-text.ts';

/** The maximum depth. Configurations need less, and the stack allows more. */
const maxDepth = 64;
/** Each warning has to count the lines before it. */
const maxWarnings = 10;

const text = /"(?:[^"\\\p{Cc}]|[\u007f-\u009f]|\\(?:["\\/bfnrt]|u[\dA-Fa-f]{4}))*/uy;
const number = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?(?![\w.])/y;
const word = /[\p{L}_$][\p{L}\p{N}_$]*/uy;
const typographicQuote = /[\u2018-\u201f\u00ab\u00bb\u2039\u203a\u301d-\u301f\uff02]/;

/**
 * Parses one JSON document.
 *
 * @param warn gets a sentence for each repeated key. Its last value counts, as with JSON.parse.
 * @throws SyntaxError with the cause, its line and its column. The message can contain keys and single
 * characters, but no value.
 */
export function parseTypedJson(json: string, warn: (sentence: string) => void = () => {}): unknown {
  return new Reader(json, warn).readDocument();
}

class Reader {
  readonly #json: string;
  readonly #warn: (sentence: string) => void;
  #warnings = 0;
  #at = 0;
  /**
   * The start of the last text. If it contains a typographic quote, the text was often meant to end there.
   */
  #lastText = -1;
  /** The positions of all open brackets. */
  readonly #open: number[] = [];

  constructor(json: string, warn: (sentence: string) => void) {
    this.#warn = warn;
    this.#json = json;
  }

  readDocument(): unknown {
    this.#skipBlanks();
    if (this.#peek() === undefined) throw new SyntaxError('it is empty');
    const value = this.#readValue();
    if (this.#peek() !== undefined) throw this.#unexpected('the end');
    return value;
  }

  /** The next character that is not blank; undefined at the end. */
  #peek(): string | undefined {
    this.#skipBlanks();
    return this.#json[this.#at];
  }

  #skipBlanks(): void {
    while (/^[ \t\r\n]/.test(this.#json[this.#at] ?? '')) this.#at += 1;
  }

  #readValue(): unknown {
    const next = this.#peek() ?? '';
    if (next === '{') return this.#readObject();
    if (next === '[') return this.#readList();
    if (next === '"') return this.#readText();
    const digits = this.#match(number);
    if (digits !== undefined) return Number(digits);
    const start = this.#at;
    const constants = new Map<string | undefined, unknown>([
      ['true', true],
      ['false', false],
      ['null', null],
    ]);
    const constant = this.#match(word);
    if (constants.has(constant)) return constants.get(constant);
    this.#at = start;
    if (/[\d+.-]/.test(next)) throw this.#fail('a number is not written as in 10000 or 0.5');
    throw this.#unexpected('a value');
  }

  #readObject(): Readonly<Record<string, unknown>> {
    const members = new Map<string, unknown>();
    this.#readItems('}', () => {
      if (this.#peek() !== '"') throw this.#unexpected('a key in double quotes');
      const start = this.#at;
      const key = this.#readText();
      if (members.has(key) && this.#warnings++ < maxWarnings) {
        this.#warn(
          this.#fail(`the key ${JSON.stringify(key)} is there twice, and this one counts`, start).message,
        );
      }
      if (this.#peek() !== ':') throw this.#unexpected('":" and a value');
      this.#at += 1;
      members.set(key, this.#readValue());
    });
    return Object.fromEntries(members);
  }

  #readList(): readonly unknown[] {
    const items: unknown[] = [];
    this.#readItems(']', () => items.push(this.#readValue()));
    return items;
  }

  /** Reads the items between two brackets, separated by commas. */
  #readItems(close: string, readItem: () => void): void {
    this.#open.push(this.#at);
    if (this.#open.length > maxDepth) throw this.#fail(`more than ${maxDepth} brackets are open`);
    this.#at += 1;
    if (this.#peek() !== close) {
      do readItem();
      while (this.#takeComma(close));
    }
    this.#at += 1;
    this.#open.pop();
  }

  /** Whether another item follows. */
  #takeComma(close: string): boolean {
    if (this.#peek() === close) return false;
    if (this.#peek() !== ',') throw this.#unexpected(`"," or "${close}"`);
    const comma = this.#at;
    this.#at += 1;
    if (this.#peek() === close) throw this.#fail(`no comma may stand before "${close}"`, comma);
    return true;
  }

  #readText(): string {
    const start = this.#at;
    this.#lastText = start;
    const found = this.#match(text) ?? '';
    const end = this.#json[this.#at];
    if (end === '"') {
      this.#at += 1;
      return JSON.parse(`${found}"`) as string;
    }
    if (end === '\\') throw this.#fail('a "\\" in a text must be written twice');
    throw this.#misquoted() ?? this.#fail('this text has no closing quote on its line', start);
  }

  #match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#at;
    const [found] = pattern.exec(this.#json) ?? [];
    this.#at += found?.length ?? 0;
    return found;
  }

  /** Explains why the next character is wrong. */
  #unexpected(expected: string): SyntaxError {
    const next = this.#peek();
    const misquoted = this.#misquoted();
    if (misquoted !== undefined) return misquoted;
    if (next === undefined)
      return this.#fail(`this "${this.#json[this.#open.at(-1) ?? 0]}" is not closed`, this.#open.at(-1));
    if (/^(?:#|\/[/*])/.test(this.#json.slice(this.#at, this.#at + 2)))
      return this.#fail('JSON has no comments');
    const found = describeCharacter(String.fromCodePoint(this.#json.codePointAt(this.#at) ?? 0));
    if (next === "'" || typographicQuote.test(next))
      return this.#fail(`a text begins with a double quote ("), and not with ${found}`);
    const isWord = /[\p{L}_$]/u.test(next);
    return this.#fail(`${isWord ? 'a word without quotes' : found} stands where ${expected} must be`);
  }

  /**
   * If a text was meant to end with a typographic quote, it continues to the next real quote, and the parser
   * fails there. Reports the typographic quote instead.
   */
  #misquoted(): SyntaxError | undefined {
    const quote =
      this.#lastText === -1 ? -1 : this.#json.slice(this.#lastText, this.#at).search(typographicQuote);
    if (quote === -1) return undefined;
    return this.#fail(
      'a text ends with a double quote ("), and not with a typographic one',
      this.#lastText + quote,
    );
  }

  #fail(cause: string, at = this.#at): SyntaxError {
    const lines = this.#json.slice(0, at).split(/\r\n|[\r\n]/);
    return new SyntaxError(`${cause} (line ${lines.length}, column ${[...(lines.at(-1) ?? '')].length + 1})`);
  }
}
