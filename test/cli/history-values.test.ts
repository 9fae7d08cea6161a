import { expect, test } from 'vitest';
import { utf8ToByteString } from '../../src/base/model/bytes.ts';
import type { KeyRecord } from '../../src/base/model/changes.ts';
import { printRawValue, type RawChoice } from '../../src/cli/history/raw.ts';
import { jsonLines, textLines } from '../../src/cli/history/report.ts';
import type { ListedEntry, ListItem } from '../../src/history/list.ts';

const BINARY = Buffer.from('6b387300ff', 'hex');

function record(value: string | Buffer, lease = 0n): KeyRecord {
  return { createRevision: 2, modRevision: 2, version: 1, lease, value: Buffer.from(value) };
}

function entry(after?: KeyRecord, before?: KeyRecord, revision = 7): ListedEntry {
  return {
    kind: 'entry',
    timeline: { id: 1 },
    revision,
    index: 9,
    user: '',
    request: 'txn',
    writes: [{ key: utf8ToByteString('/配'), record: after }],
    before: { getKey: () => before },
  } as unknown as ListedEntry;
}

const text = (item: ListItem, values: boolean) => [...textLines(item, { values })].slice(1);
const json = (item: ListItem, values: boolean) =>
  JSON.parse([...jsonLines(item, { values })].join());

async function raw(items: Iterable<ListItem>, choice: RawChoice = 'value', isTTY = false) {
  const chunks: Uint8Array[] = [];
  let stderr = '';
  const write = (data: Uint8Array, done: () => void) => {
    chunks.push(data);
    done();
  };
  async function* listed() {
    yield* items;
  }
  const output = {
    stdout: { isTTY, write },
    stderr: { write: (line: string) => (stderr += line) },
  };
  const error = await printRawValue(listed(), choice, output).catch(
    ({ message }: Error) => message,
  );
  return { stdout: Buffer.concat(chunks), stderr, error };
}

test('a put shows its lease, and on request its value and the previous one', () => {
  const put = entry(record('{"a":1}', 0x2an), record('', -1n));
  expect(text(put, false)).toEqual(['    put    "/配" (lease 2a)']);
  expect(text(put, true)).toEqual([
    `    put    "/配" = '{"a":1}' (lease 2a)`,
    '           was "" (lease ffffffffffffffff)',
  ]);
  expect(text(entry(record('new')), true)).toEqual(['    put    "/配" = "new"']);
  expect(text(entry(undefined, record('old')), true)).toEqual(['    delete "/配" was "old"']);
});

test('JSON has values only on request, and as text only if they are UTF-8', () => {
  const put = entry(record(BINARY, 0x2an), record('good', 1n));
  expect(json(put, false).lease).toBe('2a');
  expect(Object.keys(json(put, false)).join()).not.toMatch(/value|previous/);
  expect(json(put, true)).toEqual({
    ...json(put, false),
    value_base64: BINARY.toString('base64'),
    previous_lease: '1',
    previous_value: 'good',
    previous_value_base64: btoa('good'),
  });
  expect(json(entry(undefined, record('old')), true)).toMatchObject({
    type: 'delete',
    value: 'old',
    value_base64: btoa('old'),
    previous_value: 'old',
  });
});

test.each([
  ['value', entry(record(BINARY), record('old')), BINARY],
  ['value', entry(record(''), record('old')), Buffer.alloc(0)],
  ['value', entry(undefined, record(BINARY)), BINARY],
  ['previous', entry(record('new'), record(BINARY)), BINARY],
  ['previous', entry(undefined, record(BINARY)), BINARY],
] as const)('--raw=%s prints the exact bytes (%#)', async (choice, item, stdout) => {
  expect(await raw([item], choice)).toEqual({ stdout, stderr: '', error: undefined });
});

test('--raw keeps the value although the replay moves on', async () => {
  const before = record('old');
  function* items() {
    yield entry(undefined, before);
    before.value.fill(0);
  }
  expect(`${(await raw(items())).stdout}`).toBe('old');
});

test('--raw warns of an uncertain outcome on standard error', async () => {
  const put = entry(record('v'));
  const uncertain = { count: 1, entries: [{ index: 9, revision: 7, reason: 'not committed' }] };
  const result = await raw([put, { kind: 'uncertain', timeline: put.timeline, uncertain }]);
  expect(`${result.stdout}`).toBe('v');
  expect(result.stderr).toContain('not committed');
});

const puts = (count: number) =>
  Array.from({ length: count }, (_, i) => entry(record('v'), undefined, i + 1));

test.each([
  [0, 'value', /none is selected/],
  [2, 'value', /2 are selected: revision 1 \(put "\/配"\), revision 2 /],
  [30, 'value', /30 are selected. The latest: revision 21 .* revision 30 /],
  [1, 'previous', /did not exist before revision 1/],
] as const)('with %d puts, --raw=%s is refused', async (count, choice, reason) => {
  const { stdout, error } = await raw(puts(count), choice);
  expect(error).toMatch(reason);
  expect(stdout).toHaveLength(0);
});

test('--raw writes only plain text to a terminal', async () => {
  for (const value of ['\x1b[2J', 'a\rb', '\u202e', Buffer.of(0x9b)]) {
    const { stdout, error } = await raw([entry(record(value))], 'value', true);
    expect(error).toContain('terminal');
    expect(stdout).toHaveLength(0);
  }
  expect(`${(await raw([entry(record('{\n\t配}'))], 'value', true)).stdout}`).toBe('{\n\t配}');
});
