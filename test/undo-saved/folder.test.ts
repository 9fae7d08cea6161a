import { truncateSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { ByteString } from '../../src/base/model/bytes.ts';
import { lineOf } from '../../src/old-source/change.ts';
import { openSave, readChanges } from '../../src/old-source/conflicts/folder.ts';
import { line, writeSave } from './folders.ts';

async function read(folder: string) {
  const changes = [];
  for await (const change of readChanges(await openSave(folder))) changes.push(change);
  return changes;
}

test('reads what a save has written, with binary keys, negative leases and long values', async () => {
  const key = '/a\0\xff\n' as ByteString;
  const put = {
    revision: 5,
    key,
    value: Buffer.alloc(70_000, 0xfe),
    lease: -0x7bn,
    primaryModRevision: 3,
  };
  const expiry = { revision: 6, key, value: undefined, lease: 9n };
  const lines = [put, expiry].map(change => lineOf(change, () => true));
  expect(await read(writeSave({ kind: 'failback' }, lines))).toEqual([
    { ...put, isExpiry: false },
    { ...expiry, isExpiry: true },
  ]);
});

test("an interrupted save of the service's has uncounted lines, and a torn one", async () => {
  const lines = [line('a', '1'), line('b'), line('c', '3').slice(0, -9)];
  const changes = await read(writeSave({ kind: 'overwrite', changes: 0 }, lines));
  expect(changes.map(({ key }) => key)).toEqual(['a', 'b']);
});

test.for([
  ['a missing line', { changes: 2 }, [line('a', 'secret')]],
  ['a torn line that was counted', {}, [line('a', 'secret').slice(0, -1)]],
  ['a line that is no JSON', {}, ['secret\n']],
  ['a long line that is no JSON', {}, [`${'secret'.repeat(50_000)}\n`]],
  ['a put without a value', {}, [line('a', 'secret', { value_base64: undefined })]],
  ['a value that is no base64', {}, [line('a', '', { value_base64: 'secret!' })]],
  ['an empty key', {}, [line('', 'secret')]],
  ['no changes.jsonl', { changes: 1 }, undefined],
  ['a newer format', { format: 2 }, []],
  ['an unknown kind', { kind: 'other' }, []],
] as const)('a save with %s is damaged', async ([, summary, lines]) => {
  await expect(read(writeSave({ kind: 'failback', ...summary }, lines))).rejects.toMatchObject({
    code: 'HISTORY_DAMAGED',
    message: expect.not.stringContaining('secret'),
  });
});

test('an oversized summary is refused without reading all of it', async () => {
  const folder = writeSave({ kind: 'failback' }, []);
  truncateSync(join(folder, 'summary.json'), 64 * 1024 ** 3);
  await expect(read(folder)).rejects.toMatchObject({
    code: 'HISTORY_DAMAGED',
    message: expect.stringContaining('the limit of 16 MiB'),
  });
});

test('a folder without a summary is no save', async () => {
  await expect(read(join(writeSave({}), '..'))).rejects.toMatchObject({ code: 'HISTORY_DAMAGED' });
});

test.for([
  ['says so', { kind: 'rehearsal' }, 'failback-1'],
  ['is named so', { leases: 0 }, 'failback-1-rehearsal-2'],
  ['may be one', {}, 'failback-1'],
] as const)("a rehearsal's save is refused if it %s", async ([, summary, name]) => {
  const opening = openSave(writeSave(summary, [], name));
  await expect(opening).rejects.toMatchObject({ code: 'CONFIG_INVALID' });
});

test.for([
  [undefined, true],
  [7, false],
] as const)('a save with production writes too opens (%s)', async ([revision, needsKeyNames]) => {
  const summary = { kind: 'rehearsal', reason: 'a resync', rehearsal_revision: revision };
  const save = await openSave(writeSave(summary, []));
  expect(save).toMatchObject({ kind: 'overwrite', needsKeyNames });
});
