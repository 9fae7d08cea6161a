import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Guide } from './guide.ts';
import { Shell } from './shell.ts';

/** Returns a block named "step", indented as in a list. */
function block(lines: readonly string[], language = 'console'): string {
  const fenced = ['<!-- run: step -->', `\`\`\`${language}`, ...lines, '```'];
  return fenced.map(line => `   ${line}\n`).join('');
}

function open(page: string): { guide: Guide; shell: Shell; read: () => string } {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-guide-'));
  const path = join(dir, 'page.md');
  writeFileSync(path, page);
  const shell = new Shell();
  onTestFinished(async () => {
    await shell[Symbol.asyncDispose]();
    rmSync(dir, { recursive: true });
  });
  return { guide: new Guide(path), shell, read: () => readFileSync(path, 'utf8') };
}

test('a recording replaces the output of each command, and nothing else', async () => {
  const page = (first: string, second: string): string =>
    `Before\n${block(["$ A='a'", '$ printf \\', '  $A >&2', first, '$ cat <<EOF', '$A$A', 'EOF', second])}After\n`;
  const { guide, shell, read } = open(page('old', 'older'));
  await guide.run('step', shell);
  guide.finish(false);
  expect(read()).toBe(page('old', 'older'));
  guide.finish(true);
  expect(read()).toBe(page('a', 'aa'));
});

test('the page gets the edited command, and shows where output is omitted', async () => {
  const { guide, shell, read } = open(block(['$ seq 9']));
  const edit = (command: string): string => command.replace('9', '4');
  expect(await guide.run('step', shell, { edit, excerpt: /3/ })).toBe('1\n2\n3\n4\n');
  guide.finish(true);
  expect(read()).toBe(block(['$ seq 4', '...', '3', '...']));
});

test('long sentences are wrapped, but long words and commands are not', async () => {
  const word = 'x'.repeat(120);
  const command = `  etcd-syncer undo --key=${word}`;
  const print = `$ echo see ${word}; echo '${command}'`;
  const { guide, shell, read } = open(block([print]));
  await guide.run('step', shell);
  guide.finish(true);
  expect(read()).toBe(block([print, 'see', `  ${word}`, command]));
});

test.each([
  ['a command fails', block(['$ false | cat', '$ true']), 0, 'exit code 1'],
  ['a line of a script fails', block(['false', 'true'], 'sh'), 0, 'exit code 1'],
  ['an expected refusal is missing', block(['$ true']), 1, 'exit code 0'],
  ['the shell exits', block(['$ sleep 600 & exit']), 0, 'the shell has exited'],
  ['it has no command', block(['true']), 0, 'exactly one block'],
  ['its name is used twice', block(['$ true']).repeat(2), 0, 'exactly one block'],
])('a block fails, and is not recorded, if %s', async (_, page, exitCode, message) => {
  const { guide, shell } = open(page);
  await expect(guide.run('step', shell, { exitCode })).rejects.toThrow(message);
  expect(() => guide.finish(true)).toThrow('"step" has not run');
});
