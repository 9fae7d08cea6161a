// @module-tag ci

import { afterAll, beforeEach, expect, test } from 'vitest';
import { NEW_AUTH_STATE } from '../../../../src/base/model/auth.ts';
import { type ByteString, utf8ToByteString } from '../../../../src/base/model/bytes.ts';
import type { Change, KeyRecord } from '../../../../src/base/model/changes.ts';
import type { Rows } from '../../../../src/mirror/writer/seeding/seeding.ts';
import { EtcdCluster } from '../../../kit/cluster.ts';
import { readContents } from '../../../kit/compare.ts';
import { seededRandom } from '../../../kit/load.ts';
import { release } from '../../../replication/bad-input-helpers.ts';
import { CLUSTER_ID, grant, Rig } from '../rig.ts';

const cluster = await EtcdCluster.start({ programs: release });
afterAll(() => cluster[Symbol.asyncDispose]());

const LEASES = [0x11n, 0x22n, 0x33n];
/** The ID of a lease that the source no longer has. */
const GONE = 0x44n;

beforeEach(async () => {
  await cluster.etcdctl(['del', '', '--prefix']);
  for (const id of (await cluster.etcdctl(['lease', 'list'])).split('\n').slice(1)) {
    if (id.trim() !== '') await cluster.etcdctl(['lease', 'revoke', id.trim()]);
  }
});

async function openRig(writerName: string): Promise<Rig> {
  const rig = new Rig({ endpoints: cluster.endpoints, writerName });
  await rig.writer.open({
    clusterId: CLUSTER_ID,
    confirmed: { index: 0, term: 0 },
    checkpointIndex: 0,
  });
  rig.run();
  return rig;
}

/** Random writes to a set of keys, and the state that they produce. */
class History {
  readonly #keys = new Map<ByteString, KeyRecord>();

  constructor(writes: number, keys: number, seed: number) {
    const random = seededRandom(seed);
    const pick = (count: number): number => Math.floor(random() * count);
    for (let revision = 2; revision < writes + 2; revision += 1) {
      const key = utf8ToByteString(`key ${pick(keys)}`);
      const before = this.#keys.get(key);
      if (before !== undefined && random() < 0.2) {
        this.#keys.delete(key);
        continue;
      }
      const record = {
        createRevision: before?.createRevision ?? revision,
        modRevision: revision,
        version: (before?.version ?? 0) + 1,
        lease: [0n, ...LEASES, GONE][pick(5)] ?? 0n,
        value: Buffer.from(`value ${revision}`),
      };
      this.#keys.set(key, record);
    }
  }

  get changes(): Change[] {
    return [
      ...LEASES.map(id => grant(id)),
      ...[...this.#keys].map(
        ([key, record]): Change => ({
          kind: 'put',
          key,
          record: { ...record, lease: record.lease === GONE ? 0n : record.lease },
          previousLease: 0n,
        }),
      ),
    ];
  }

  /**
   * Yields the rows in batches. Before each, `beforeBatch` is called with the number of rows
   * yielded so far.
   */
  inBatches(beforeBatch: (given: number) => Promise<void> = async () => undefined): Rows {
    const rows = [...this.#keys].map(([key, record]) => ({ key, record }));
    return {
      done: () => 0,
      auth: NEW_AUTH_STATE,
      batches: (async function* pieces() {
        for (let at = 0; at < rows.length; at += 100) {
          await beforeBatch(at);
          yield rows.slice(at, at + 100);
        }
      })(),
    };
  }

  /** The expected keys, in the format of `readContents`. */
  get contents(): Map<string, string> {
    return new Map(
      [...this.#keys].map(([key, { value, lease }]) => [
        Buffer.from(key, 'latin1').toString('hex'),
        `${Buffer.from(value).toString('hex')} lease ${lease === GONE ? 0n : lease}`,
      ]),
    );
  }
}

async function expectReplicated(history: History): Promise<void> {
  const { keys, leases } = await readContents(cluster.endpoints);
  expect(keys).toEqual(history.contents);
  expect(leases).toEqual(new Set(LEASES.map(String)));
}

test('streams rows to an empty destination', async () => {
  const history = new History(6_000, 4_000, 1);
  await using rig = await openRig('first');
  expect(rig.writer.isBlank).toBe(true);
  rig.preload(history.changes);
  expect(await rig.seed(undefined, history.inBatches())).toMatchObject({ base: 'nothing' });
  expect(rig.hasComparedAfterRows).toBe(false);
  await expectReplicated(history);
  expect(rig.writer.consistent).toBe(true);
  expect(rig.writer.isBlank).toBe(false);
});

test('completes an interrupted fill with a comparison', async () => {
  const history = new History(6_000, 4_000, 3);
  {
    await using dying = await openRig('first');
    dying.preload(history.changes);
    const rows = history.inBatches(async given => {
      if (given === 2_000) dying.writer.stop();
    });
    await expect(dying.seed(undefined, rows)).rejects.toThrow();
  }
  await using next = await openRig('second');
  expect(next.writer.isBlank).toBe(false);
  next.preload(history.changes);
  expect(await next.seed()).toMatchObject({ base: 'destination' });
  await expectReplicated(history);
});

test('falls back to a comparison when a lease and its keys are lost during the fill', async () => {
  const history = new History(6_000, 4_000, 4);
  await using rig = await openRig('first');
  rig.preload(history.changes);
  const rows = history.inBatches(async given => {
    if (given !== 2_000) return;
    // Waits until some keys are attached to the lease.
    for (let bound = 0; bound === 0;) {
      const shown = await cluster.etcdctl(['lease', 'timetolive', '11', '--keys', '-w', 'fields']);
      bound = shown.split('"Key"').length - 1;
    }
    await cluster.etcdctl(['lease', 'revoke', '11']);
  });
  expect(await rig.seed(undefined, rows)).toMatchObject({ base: 'destination' });
  await expectReplicated(history);
});

test('does not treat a destination that may have foreign keys as blank', async () => {
  await cluster.etcdctl(['put', 'foreign', 'v']);
  for (const onNonempty of ['merge', 'prune'] as const) {
    await using rig = new Rig({ endpoints: cluster.endpoints, onNonempty });
    await rig.writer.open({
      clusterId: CLUSTER_ID,
      confirmed: { index: 0, term: 0 },
      checkpointIndex: 0,
    });
    expect(rig.writer.isBlank).toBe(false);
    await cluster.etcdctl(['del', '__etcd_syncer__/', '--prefix']);
  }
});
