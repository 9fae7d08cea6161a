import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { detail, item, reflow, verbatim } from '../../src/cli/terminal/print.ts';
import { MAIN, programEnvironment } from '../kit/main-file.ts';
import { printed } from '../kit/printed.ts';

const WORDS = 'one two three four five six seven eight nine ten';

test.each([
  [`Warning: ${WORDS}`, 'Warning: one two three four five six\n  seven eight nine ten\n'],
  [detail(WORDS), '  one two three four five six seven\n    eight nine ten\n'],
  [item('  1. ', WORDS), '  1. one two three four five six seven\n     eight nine ten\n'],
  [item('  data  ', WORDS), '  data  one two three four five six\n        seven eight nine ten\n'],
])('"%s" is wrapped with a hanging indent, but only on a terminal', (line, expected) => {
  expect(printed([line], 40)).toBe(expected);
  expect(printed([line])).toBe(`${line}\n`);
});

test.each([
  ['a line that fits', `${'word '.repeat(7)}words`],
  ['an indented line', `Run:\n  echo ${WORDS}`],
  ["an item's indented line", item('1. ', `Run:\n     echo ${WORDS}`)],
  ['a verbatim line', verbatim(`echo ${WORDS} \\\n${WORDS}`)],
])('%s stays as it is', (_, line) => {
  expect(printed([line], 40)).toBe(`${line}\n`);
});

test("reflows Markdown's paragraphs and lists, but not its code and tables", () => {
  const kept = ['', '```sh', `echo ${WORDS}`, 'date', '```', `| ${WORDS} |`, `  echo ${WORDS}`];
  const text = `${['One', 'paragraph.', '- An', '  item.', '- Another.', ...kept].join('\n')}\n`;
  expect(printed(reflow(text, { columns: 40 }), 40)).toBe(
    `${['One paragraph.', '- An item.', '- Another.', ...kept].join('\n')}\n`,
  );
  expect(reflow(text, {})).toBe(text);
});

test('a quoted key is not broken, and a suggested command only with backslashes', () => {
  const text = `The key "${WORDS}" is gone: run \`etcd-syncer undo --prefix='/a  b/' --revisions=2..4 --dry-run\`.\n`;
  expect(printed(text, 40).split('\n')).toEqual([
    'The key',
    `  "${WORDS}"`,
    '  is gone: run',
    "  `etcd-syncer undo --prefix='/a  b/' \\",
    '  --revisions=2..4 --dry-run`.',
    '',
  ]);
});

test('a command never ends in a backslash, whatever the width', () => {
  const text =
    'Run `etcd-syncer rehearse --confirm-cleanup --config=/etc/etcd-syncer/pair.yaml`.\n';
  for (let columns = 24; columns < 80; columns++)
    expect(printed(text, columns)).not.toMatch(/\\\n *`/);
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
