import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { isWorldReadable, readSecretFile } from '../../src/base/secret-file.ts';

function fileWith(contents: string | Buffer): string {
  // tmpdir() may be private to the user, and the permission test needs a directory that every user
  // can enter.
  const dir = mkdtempSync('/tmp/etcd-syncer-secret-');
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'secret');
  writeFileSync(path, contents);
  return path;
}

test.each([
  ['no line break', 'pä ss '],
  ['a line feed', 'pä ss \n'],
  ['CRLF', 'pä ss \r\n'],
  ['a carriage return', 'pä ss \r'],
  ['a byte order mark', '\uFEFFpä ss \r\n'],
  ['blank lines', '\npä ss \n\n  \n'],
])('a secret saved with %s is read as it was typed', (_, contents) => {
  expect(readSecretFile(fileWith(contents), 'CONFIG_FILE')).toBe('pä ss ');
});

test.each([
  ['is empty', ''],
  ['is empty', '\uFEFF\r\n'],
  ['more than one line', 'root\nhunter2\n'],
  ['UTF-16', Buffer.from('\uFEFFhunter2\r\n', 'utf16le')],
  ['UTF-16', Buffer.from('hunter2', 'utf16le')],
  ['not valid UTF-8', Buffer.from('hunter2ä', 'latin1')],
  ['larger than', 'hunter2'.repeat(10_000)],
])('an unusable file is refused with the cause and without its contents: %s', (cause, contents) => {
  const read = () => readSecretFile(fileWith(contents), 'HTTP_TOKEN');
  expect(read).toThrow(expect.objectContaining({ code: 'HTTP_TOKEN' }));
  expect(read).toThrow(cause);
  expect(read).not.toThrow('hunter2');
});

test('the error for a missing file includes its path', () => {
  const path = `${fileWith('')}-missing`;
  expect(() => readSecretFile(path, 'CONFIG_FILE')).toThrow(path);
  expect(isWorldReadable(path)).toBe(false);
});

test.each([
  ['755', '644', true],
  ['755', '640', false],
  ['750', '644', false],
])('directory mode %s, file mode %s: world-readable is %s', (dirMode, fileMode, expected) => {
  const path = fileWith('hunter2');
  chmodSync(dirname(path), dirMode);
  chmodSync(path, fileMode);
  expect(isWorldReadable(path)).toBe(expected);
});
