import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { isDiskFull, type SyncerError } from '../../../../src/base/errors/errors.ts';
import { createLogger } from '../../../../src/base/logger.ts';
import { type ByteString, utf8ToByteString as bytes } from '../../../../src/base/model/bytes.ts';
import { KeyFilter } from '../../../../src/base/model/key-filter.ts';
import type { SeedingProgress } from '../../../../src/checkpoint/types.ts';
import type { EtcdClient } from '../../../../src/etcd/client/etcd-client.ts';
import { KeySave } from '../../../../src/mirror/writer/seeding/key-save.ts';
import { saveReasonOf } from '../../../../src/mirror/writer/seeding/save-reason.ts';
import { startOfFullComparison } from '../../../../src/mirror/writer/validate-checkpoint.ts';
import { Saves } from '../../../../src/storage/saves/saves.ts';
import { type CheckpointFields, checkpointWith, seedingAt } from '../../../checkpoint/build.ts';

/** The source's revisions that created and last changed each key. The standby has reached 10. */
const SOURCE: Record<string, readonly [number, number]> = {
  new: [11, 11],
  changed: [2, 12],
  reverted: [3, 3],
  revived: [4, 4],
};

function marked(progress: Partial<SeedingProgress>): CheckpointFields {
  return {
    stage: seedingAt({ index: 0, term: 0, reached: bytes(''), base: 'destination', ...progress }),
  };
}

function checkpointAt(fields: CheckpointFields) {
  return checkpointWith({ clusterId: 0xan, index: 5, revision: 10, ...fields });
}

function standby() {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-saves-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const saves = new Saves({ saves: dir });
  const errors: string[] = [];
  const filter = new KeyFilter({
    prefixes: [],
    excludePrefixes: [],
    destPrefix: undefined,
    checkpointPrefix: bytes('_/'),
  });
  const getKeyHead = (key: ByteString) => {
    const [createRevision, modRevision = 0] = SOURCE[key] ?? [];
    return createRevision ? { createRevision, modRevision, version: 1, lease: 0n } : undefined;
  };
  const compare = async (previous: Record<string, string | undefined>, fields = {}) => {
    const checkpoint = checkpointAt(fields);
    const reason = saveReasonOf(checkpoint, undefined) ?? expect.unreachable();
    const parts = {
      saves,
      filter,
      client: { clusterId: 0xbn } as EtcdClient,
      logger: createLogger({ level: 'silent', format: 'json' }),
      onError: ({ code }: SyncerError) => errors.push(code),
    };
    await using save = new KeySave(parts, {
      checkpoint,
      reason,
      replicated: undefined,
      data: { revision: 20, getKeyHead, getKey: () => undefined },
    });
    for (const [key, value] of Object.entries(previous)) {
      save.add(key as ByteString, value ? { value: Buffer.from(value), lease: 0n } : undefined);
      await save.flush();
    }
  };
  return { saves, errors, compare };
}

function linesIn(folder = ''): string[] {
  const lines = readFileSync(join(folder, 'changes.jsonl'), 'utf8').trim().split('\n');
  return lines
    .map(line => JSON.parse(line))
    .map(({ type, key_base64, value_base64 = '' }) =>
      `${type} ${atob(key_base64)} ${atob(value_base64)}`.trim(),
    );
}

test('an ordinary catch-up saves the previous values, and expires', async () => {
  const { saves, errors, compare } = standby();
  await compare({ new: undefined, changed: 'a', 'deleted\0\xff': 'b' });
  const [save] = await saves.list();
  expect(linesIn(save?.folder)).toEqual(['put changed a', 'put deleted\0\xff b']);
  expect(save?.summary).toMatchObject({
    kind: 'catch-up',
    cluster_id: 'b',
    primary_id: 'a',
    primary_revision: 10,
    changes: 2,
  });
  expect(statSync(join(save?.folder ?? '', 'changes.jsonl')).mode & 0o777).toBe(0o600);
  expect(errors).toEqual([]);
});

test('a comparison that only adds keys leaves no folder', async () => {
  const { saves, compare } = standby();
  await compare({ new: undefined });
  expect(await saves.list()).toEqual([]);
});

test.each([
  [{ reverted: 'newer' }, 'put reverted newer'],
  [{ revived: undefined }, 'delete revived'],
])('a key that goes back in time keeps the save, without a word of the gate', async (key, line) => {
  const { saves, errors, compare } = standby();
  await compare({ changed: 'a', ...key });
  const [save] = await saves.list();
  expect(linesIn(save?.folder)).toEqual(['put changed a', line]);
  expect(save?.summary).toMatchObject({ kind: 'overwrite', may_be_newer: true });
  expect(errors).toEqual(['STANDBY_OVERWRITTEN']);
});

test('the rest of an interrupted comparison is kept too', async () => {
  const { saves, compare } = standby();
  await compare({ reverted: 'newer' });
  await compare({ changed: 'a' }, marked({ index: 9 }));
  expect((await saves.list())[0]?.summary).toMatchObject({ may_be_newer: true, changes: 1 });
});

test('a full disk stops every comparison but an ordinary catch-up', async () => {
  const { saves, errors, compare } = standby();
  saves.create = () => Promise.reject(new Error('ENOSPC: no space left on device'));
  await compare({ changed: 'a', deleted: 'b' });
  expect(errors).toEqual(['STANDBY_OVERWRITTEN']);
  await expect(compare({ changed: 'a', reverted: 'b' })).rejects.toSatisfy(isDiskFull);
  await expect(compare({ changed: 'a' }, { doubt: 'differs' })).rejects.toSatisfy(isDiskFull);
});

test.each<[string, CheckpointFields, string | undefined]>([
  ['a snapshot', {}, 'catch-up'],
  ['a comparison after a crash', marked({ index: 5 }), 'catch-up'],
  ['a repair', { doubt: 'differs' }, 'overwrite'],
  ['a resync', { ...marked({}), index: 0, history: 7 }, 'overwrite'],
  ['--on-nonempty', marked({ foreign: true }), 'overwrite'],
  ['a failover of the destination', marked({ succession: 3 }), 'overwrite'],
  ['an undo', marked({ undo: true }), 'catch-up'],
  ['the end of a rehearsal', marked({ undo: true, rehearsed: true }), 'catch-up'],
])('%s gets a save of the kind %s', (_, fields, kind) => {
  expect(saveReasonOf(checkpointAt(fields), undefined)?.kind).toBe(kind);
  expect(saveReasonOf(checkpointAt(fields), 'unproven')).toMatchObject({ may_be_newer: true });
});

test("a failback's comparison saves nothing only if this host has the failback's save", () => {
  const stage = seedingAt(startOfFullComparison(undefined), { savedRevision: 5 });
  const checkpoint = { ...checkpointAt({ index: 0 }), stage };
  expect(saveReasonOf(checkpoint, undefined, true)).toBeUndefined();
  expect(saveReasonOf(checkpoint, undefined, false)?.kind).toBe('overwrite');
});
