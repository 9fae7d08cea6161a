import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import type { Checkpoint } from '../../../../src/checkpoint/types.ts';
import { History } from '../../../../src/mirror/sources/zookeeper/history.ts';
import { StateScope, WHOLE_TREE } from '../../../../src/mirror/sources/zookeeper/scope.ts';
import { EnsembleSnapshotIntake } from '../../../../src/mirror/sources/zookeeper/snapshot-intake.ts';
import { PendingSnapshots } from '../../../../src/storage/snapshot/pending-snapshots.ts';
import { checkpointWith } from '../../../checkpoint/build.ts';
import { until } from '../../../kit/until.ts';

const AT_FIVE = checkpointWith({ index: 5, term: 0, revision: 1, writer: '' });

/**
 * Runs `work` while the destination is unreachable, until `work` calls `connectDestination` with
 * its checkpoint.
 */
async function withDestinationDown(
  work: (
    intake: EnsembleSnapshotIntake,
    history: History,
    connectDestination: (checkpoint: Checkpoint) => void,
  ) => Promise<void>,
  foreign?: string,
): Promise<{ readonly snapshotIndexes: readonly number[]; readonly failed: readonly string[] }> {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-intake-'));
  const snapshotIndexes: number[] = [];
  const failed: string[] = [];
  const history = new History();
  let connectDestination: (checkpoint: Checkpoint) => void = () => undefined;
  const checkpointRead = new Promise<Checkpoint>(resolve => {
    connectDestination = resolve;
  });
  try {
    const intake = new EnsembleSnapshotIntake(history, {
      known: { resolved: { index: 0 }, getKeyHead: () => undefined, scanKeys: () => [] },
      scope: await StateScope.open(join(dir, 'scope'), WHOLE_TREE, () => 0),
      snapshots: await PendingSnapshots.open(dir),
      checkpoint: () => checkpointRead,
      findDestinationDivergence: async () => foreign,
      signal: new AbortController().signal,
      onSnapshotReady: index => snapshotIndexes.push(index),
      onFailed: ({ message }) => failed.push(message),
    });
    await work(intake, history, connectDestination);
    await intake.idle();
    return { snapshotIndexes, failed };
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

async function take(intake: EnsembleSnapshotIntake, history: History, zxid: number): Promise<void> {
  history.beginSnapshot(zxid);
  await intake.begin();
  history.markSynced();
  intake.finishIfReady();
}

test('replaces a pending snapshot with a newer one instead of blocking the leader', async () => {
  const { snapshotIndexes, failed } = await withDestinationDown(
    async (intake, history, connectDestination) => {
      await take(intake, history, 7);
      await take(intake, history, 8);
      connectDestination(AT_FIVE);
    },
  );
  expect([snapshotIndexes, failed]).toEqual([[8], []]);
});

test('does not treat an abandoned snapshot as evidence of a different history', async () => {
  const { snapshotIndexes, failed } = await withDestinationDown(
    async (intake, history, connectDestination) => {
      await take(intake, history, 7);
      history.discard();
      await intake.abandon();
      connectDestination(AT_FIVE);
    },
  );
  expect([snapshotIndexes, failed]).toEqual([[], []]);
});

test('blocks reading past a snapshot from a different history', async () => {
  const { failed } = await withDestinationDown(async (intake, history, connectDestination) => {
    connectDestination(AT_FIVE);
    await take(intake, history, 7);
    await intake.idle();
    expect(intake.isPending).toBe(true);
  }, 'a key was never so');
  expect(failed).toHaveLength(1);
});

test('a snapshot that is behind the destination is accepted when the ensemble catches up', async () => {
  const { snapshotIndexes, failed } = await withDestinationDown(
    async (intake, history, connectDestination) => {
      const wait = vi.spyOn(history.advanced, 'until');
      connectDestination(AT_FIVE);
      await take(intake, history, 4);
      await until(() => wait.mock.calls.length > 0, 'the intake to wait for the history');
      history.applyBatch({ zxid: 5, nodes: new Map() });
      // Without a notification, the wait would still be pending until its timeout.
      expect(await Promise.race([wait.mock.results[0]?.value, setImmediate('pending')])).toBe(true);
    },
  );
  expect([snapshotIndexes, failed]).toEqual([[4], []]);
});
