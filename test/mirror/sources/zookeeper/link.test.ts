import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ErrorLog } from '../../../../src/base/errors/error-log.ts';
import { createLogger } from '../../../../src/base/logger.ts';
import { Metrics } from '../../../../src/base/metrics.ts';
import { loadConfig } from '../../../../src/config/load.ts';
import type { Address } from '../../../../src/mirror/sources/zookeeper/connection.ts';
import { EnsembleLink } from '../../../../src/mirror/sources/zookeeper/ensemble-link.ts';
import { QuorumPort } from '../../../../src/mirror/sources/zookeeper/quorum-port.ts';
import { StateScope, WHOLE_TREE } from '../../../../src/mirror/sources/zookeeper/scope.ts';
import { PendingSnapshots } from '../../../../src/storage/snapshot/pending-snapshots.ts';
import { checkpointWith } from '../../../checkpoint/build.ts';
import { until } from '../../../kit/until.ts';
import { FakeLeader, recorded } from './kit/fake-leader.ts';

/** The checkpoint of a destination that was never written to. */
const EMPTY_CHECKPOINT = checkpointWith({
  index: 0,
  term: 0,
  revision: 1,
  writer: '',
});
/** Longer than any retry delay, except the backoffs that protect the ensemble. */
const LONG_ENOUGH_MS = 1_000;

const logger = createLogger({ level: 'silent', format: 'json' });

const addressOf = ({ port }: FakeLeader): Address => ({ host: '127.0.0.1', port, tls: undefined });

/** Follows a leader for an empty destination while `work` runs. */
async function follow(
  leader: FakeLeader,
  waitingBytes: () => number,
  work: (link: EnsembleLink, errors: ErrorLog) => Promise<void>,
  onSnapshotReady: (index: number) => void = () => undefined,
  others: readonly Address[] = [],
  stateIndex = 0,
  trimQueue: () => void = () => undefined,
): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-link-'));
  const abort = new AbortController();
  const errors = new ErrorLog(logger, new Metrics());
  const context = { logger, errors };
  const link = new EnsembleLink(context, {
    port: new QuorumPort([...others, addressOf(leader)], 0x4000_0001n),
    scope: await StateScope.open(join(dir, 'scope'), WHOLE_TREE, () => 0),
    waitingBytes,
    trimQueue,
    known: { resolved: { index: stateIndex }, getKeyHead: () => undefined, scanKeys: () => [] },
    snapshots: await PendingSnapshots.open(join(dir, 'snapshot')),
    checkpoint: async () => EMPTY_CHECKPOINT,
    findDestinationDivergence: async () => undefined,
    signal: abort.signal,
    onEntry: () => undefined,
    onSnapshot: () => undefined,
    onSynced: () => undefined,
    onPing: () => undefined,
    onAhead: () => undefined,
    onSnapshotReady,
    onFailed: error => {
      throw error;
    },
  });
  const running = link.run().catch((error: unknown) => error);
  try {
    await work(link, errors);
  } finally {
    abort.abort();
    await running;
    rmSync(dir, { recursive: true, force: true });
  }
}

test('does not request snapshots back to back from an ensemble that disconnects after each one', async () => {
  await using leader = await FakeLeader.start(recorded('3.9.6'));
  await follow(
    leader,
    () => 0,
    async (link, errors) => {
      await until(() => errors.recent.length > 0, 'the connection to close');
      await sleep(LONG_ENOUGH_MS);
      expect([leader.connections, link.snapshots]).toEqual([1, 1]);
    },
  );
});

test('discards a snapshot that is truncated at any point, and accepts a complete one', async () => {
  const bytes = recorded('3.9.6');
  const snapshotIndexes: number[] = [];
  const begin = async (length: number): Promise<void> => {
    await using leader = await FakeLeader.start(bytes.subarray(0, length));
    const ended = (_: EnsembleLink, errors: ErrorLog): Promise<void> =>
      until(() => errors.recent.length > 0, 'the connection to close');
    await follow(
      leader,
      () => 0,
      ended,
      index => snapshotIndexes.push(index),
    );
  };
  // The snapshot is complete only at NEWLEADER, which follows the transactions that were in flight.
  const whole = bytes.indexOf(Buffer.from('BenWasHere')) + 10;
  for (let part = 0; part <= 20; part += 1) await begin(Math.floor((whole * part) / 20));
  expect(snapshotIndexes).toEqual([]);
  await begin(bytes.length);
  expect(snapshotIndexes.length).toBe(1);
});

test('does not resume from a snapshot older than the local state after its connection closes', async () => {
  await using leader = await FakeLeader.start(recorded('3.9.6'));
  const ended = async (link: EnsembleLink, errors: ErrorLog): Promise<void> => {
    await until(() => errors.recent.length > 0, 'the connection to close');
    // The next leader would send a DIFF from that zxid, and its history would never be verified.
    await until(() => link.history.zxid === 0, 'the tree to be discarded');
    expect(leader.connections).toBe(1);
  };
  await follow(leader, () => 0, ended, undefined, [], 2 ** 40);
});

test('finds the leader although other services answer at other addresses', async () => {
  // A proxy accepts connections even for servers that are not listening.
  await using proxy = await FakeLeader.start(Buffer.alloc(0));
  await using web = await FakeLeader.start(Buffer.from('HTTP/1.1 400 Bad Request\r\n\r\n'));
  await using leader = await FakeLeader.start(recorded('3.9.6'), { stays: true });
  const others = [addressOf(proxy), addressOf(web)];
  const joined = (link: EnsembleLink): Promise<void> =>
    until(() => link.snapshots > 0, 'a snapshot');
  await follow(leader, () => 0, joined, undefined, others);
});

test('stays disconnected while the backlog for the destination is too large, and connects when there is room', async () => {
  await using leader = await FakeLeader.start(recorded('3.9.6').subarray(0, 100));
  let waiting = 1_000_000_000;
  let isDurable = false;
  // Nothing signals that the state became durable, so the link has to poll.
  const makeRoom = (): void => {
    if (isDurable) waiting = 0;
  };
  const work = async (link: EnsembleLink): Promise<void> => {
    await sleep(LONG_ENOUGH_MS);
    expect([leader.connections, link.isWaitingForSpace]).toEqual([0, true]);
    isDurable = true;
    await until(() => leader.connections > 0, 'a connection');
    expect(link.isWaitingForSpace).toBe(false);
  };
  await follow(leader, () => waiting, work, undefined, [], 0, makeRoom);
});

test('disconnects when the backlog for the destination grows too large', async () => {
  await using leader = await FakeLeader.start(recorded('3.9.6'), { stays: true });
  let asked = 0;
  // There is room until transactions arrive.
  const waitingBytes = (): number => {
    asked += 1;
    return asked > 1 ? 1_000_000_000 : 0;
  };
  await follow(leader, waitingBytes, async (link, errors) => {
    await until(
      () => errors.recent.some(({ code }) => code === 'ZOOKEEPER_LEFT'),
      'ZOOKEEPER_LEFT to be reported',
    );
    await until(() => link.server === undefined, 'the connection to close');
  });
});

test('a leader that drops the connection after the handshake is retried with a backoff', async () => {
  // LEADERINFO alone, as from a leader whose maxConcurrentSnapSyncs is used up.
  await using leader = await FakeLeader.start(recorded('3.9.6').subarray(0, 24));
  await follow(
    leader,
    () => 0,
    async (_, errors) => {
      await until(() => leader.connections > 1, 'a second attempt');
      await sleep(LONG_ENOUGH_MS);
      expect(leader.connections).toBeLessThan(12);
      expect(errors.recent[0]?.message).toContain('maxConcurrentSnapSyncs');
    },
  );
});

test('a complete snapshot is applied although the digests after it differ', async () => {
  // Rename a node in the snapshot, so that the local tree never matches the leader's digest.
  const bytes = Buffer.from(recorded('3.9.6'));
  bytes.write('X', bytes.indexOf('/zookeeper') + 1);
  await using leader = await FakeLeader.start(bytes, { stays: true });
  const snapshotIndexes: number[] = [];
  const applied = async (link: EnsembleLink): Promise<void> => {
    await until(() => snapshotIndexes.length > 0, 'the snapshot');
    expect([link.history.digestDiffers, link.snapshots]).toEqual([true, 1]);
  };
  await follow(
    leader,
    () => 0,
    applied,
    index => snapshotIndexes.push(index),
  );
});

test("does not treat the ensemble's addresses as etcd client URLs", () => {
  const given = { source: 'zookeeper', sourceEndpoints: 'zk1:2888,https://zk2:2888' };
  const { ensemble, sourceEndpoints, auth } = loadConfig(given, {});
  expect({ ensemble, sourceEndpoints, auth }).toEqual({
    ensemble: ['zk1:2888', 'https://zk2:2888'],
    sourceEndpoints: [],
    auth: 'skip',
  });
});
