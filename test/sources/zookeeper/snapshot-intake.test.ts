import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import type { Checkpoint } from '../../../src/mirror/writer/types.ts';
import { History } from '../../../src/sources/zookeeper/history.ts';
import { StateScope, WHOLE_TREE } from '../../../src/sources/zookeeper/scope.ts';
import { PictureIntake } from '../../../src/sources/zookeeper/snapshot-intake.ts';
import { PendingSnapshots } from '../../../src/storage/snapshot/pending-snapshots.ts';

const AT_FIVE = { clusterId: 1n, index: 5, term: 0, revision: 1, writer: '', partsDone: 0 };

/**
 * Runs `work` while the destination is unreachable, until `work` calls `connectDestination` with
 * its checkpoint.
 */
async function whileAway(
  work: (
    intake: PictureIntake,
    history: History,
    comes: (checkpoint: Checkpoint) => void,
  ) => Promise<void>,
  foreign?: string,
): Promise<{ readonly pictures: readonly number[]; readonly failed: readonly string[] }> {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-intake-'));
  const pictures: number[] = [];
  const failed: string[] = [];
  const history = new History();
  let comes: (checkpoint: Checkpoint) => void = () => undefined;
  const met = new Promise<Checkpoint>(resolve => {
    comes = resolve;
  });
  try {
    const intake = new PictureIntake(history, {
      known: { resolved: { index: 0 }, getKeyHead: () => undefined, scanKeys: () => [] },
      scope: await StateScope.open(join(dir, 'scope'), WHOLE_TREE, () => 0),
      snapshots: await PendingSnapshots.open(dir),
      checkpoint: () => met,
      findForeign: async () => foreign,
      signal: new AbortController().signal,
      onPicture: index => pictures.push(index),
      onFailed: ({ message }) => failed.push(message),
    });
    await work(intake, history, comes);
    await intake.idle();
    return { pictures, failed };
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

async function take(intake: PictureIntake, history: History, zxid: number): Promise<void> {
  history.begin(zxid);
  await intake.begin();
  history.settle();
  intake.settle();
}

test('replaces a pending snapshot with a newer one instead of blocking the leader', async () => {
  const { pictures, failed } = await whileAway(async (intake, history, comes) => {
    await take(intake, history, 7);
    await take(intake, history, 8);
    comes(AT_FIVE);
  });
  expect([pictures, failed]).toEqual([[8], []]);
});

test('does not treat an abandoned snapshot as evidence of a different history', async () => {
  const { pictures, failed } = await whileAway(async (intake, history, comes) => {
    await take(intake, history, 7);
    history.forget();
    await intake.abandon();
    comes(AT_FIVE);
  });
  expect([pictures, failed]).toEqual([[], []]);
});

test('blocks reading past a snapshot from a different history', async () => {
  const { failed } = await whileAway(async (intake, history, comes) => {
    comes(AT_FIVE);
    await take(intake, history, 7);
    await intake.idle();
    expect(intake.isComing).toBe(true);
  }, 'a key was never so');
  expect(failed).toHaveLength(1);
});

test('a snapshot that is behind the destination is accepted when the ensemble catches up', async () => {
  const { pictures, failed } = await whileAway(async (intake, history, comes) => {
    const until = vi.spyOn(history.advanced, 'until');
    comes(AT_FIVE);
    await take(intake, history, 4);
    await vi.waitFor(() => expect(until).toHaveBeenCalled(), 10_000);
    history.see({ zxid: 5, nodes: new Map() });
    // Without a notification, the wait would still be pending until its timeout.
    expect(await Promise.race([until.mock.results[0]?.value, setImmediate('pending')])).toBe(true);
  });
  expect([pictures, failed]).toEqual([[4], []]);
});
