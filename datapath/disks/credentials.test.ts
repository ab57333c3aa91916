import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { readCredentials } from './credentials.ts';

function readLatin1(text: string) {
  const folder = mkdtempSync(join(tmpdir(), 'credentials-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'file'), text, { encoding: 'latin1', mode: 0o600 });
  return readCredentials(join(folder, 'file'));
}

it('takes the first line of each key, beside comments in any encoding', () => {
  const text = '# geändert\r\nusername=a\r\npassword=b\r\nusername=c\r\npassword=ä\r\n';
  expect(readLatin1(text)).toEqual({ user: 'a', secret: 'b' });
});

it('names a password that it could only send wrongly', () => {
  expect(() => readLatin1('username=a\npassword=ä\n')).toThrow('has a password that is not in UTF-8');
});
