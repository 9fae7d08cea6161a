import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { wrapText } from '../../src/cli/terminal/wrap-output.ts';
import { MAIN, programEnvironment } from '../kit/main-file.ts';

const WORDS = 'one two three four five six seven eight nine ten';

test.each([
  ['Warning: ', 'Warning: one two three four five six\n  seven eight nine ten\n'],
  ['  1. ', '  1. one two three four five six seven\n     eight nine ten\n'],
  ['  data  ', '  data  one two three four five six\n        seven eight nine ten\n'],
])('a line that begins with %j gets a hanging indent', (head, expected) => {
  expect(wrapText(`${head}${WORDS}\n`, 40)).toBe(expected);
});

test.each([
  ['a line that fits', `${'word '.repeat(7)}words\n`],
  ['a command', '  etcd-syncer undo --revisions=2..4 --prefix=/app/ --apply\n'],
  ['a pipeline', 'systemctl daemon-reload && systemctl enable --now etcd-syncer\n'],
  ['a continued command', `etcdutl \\\n    ${WORDS}\n`],
  ['a redrawn line', `\r${WORDS}\u001b[K\n`],
  ['a question', `${WORDS}? `],
])('%s stays as it is', (_, text) => {
  expect(wrapText(text, 40)).toBe(text);
});

test('a quoted key is not broken, and a suggested command only with backslashes', () => {
  const text = `The key "${WORDS}" is gone: run \`etcd-syncer undo --prefix='/a  b/' --revisions=2..4 --dry-run\`.\n`;
  expect(wrapText(text, 40).split('\n')).toEqual([
    'The key',
    `  "${WORDS}"`,
    '  is gone: run',
    "  `etcd-syncer undo --prefix='/a  b/' \\",
    '  --revisions=2..4 --dry-run`.',
    '',
  ]);
});

test('the program wraps its messages if COLUMNS is set, but not its data', () => {
  const run = (COLUMNS: string, ...args: string[]) =>
    spawnSync(process.execPath, [MAIN, ...args], {
      env: programEnvironment({ COLUMNS }),
      encoding: 'utf8',
    });
  const [piped, narrow] = ['', '40'].map(columns => run(columns, 'config', '--json'));
  expect(narrow?.stdout).toBe(piped?.stdout);
  expect(piped?.stderr).toMatch(/.{41}/);
  expect(narrow?.stderr).not.toMatch(/.{41}/);
});
