import { expect, onTestFinished, test, vi } from 'vitest';
import { followReversal } from '../../src/cli/failback/mirror-follow.ts';
import type { Pair } from '../../src/mirror/failback/pair.ts';
import type { Status } from '../../src/server/status/status.ts';
import { useFakeClock } from '../kit/clock.ts';
import { FOLLOWING } from '../server/status/example-status.ts';

const DOWNLOAD_MS = 100_000;

vi.mock('../../src/mirror/failback/failback.ts', () => ({
  readProgress: async () => (performance.now() < DOWNLOAD_MS ? 'waiting' : 'done'),
}));

test.each<[string, (ms: number) => Status['phase'] | undefined, RegExp]>([
  ['downloads for long', () => 'bootstrapping', /^done/],
  ['misses a poll', ms => (ms === 1_000 ? undefined : 'bootstrapping'), /^done/],
  ['stops', ms => (ms > 1_000 ? undefined : 'bootstrapping'), /no etcd-syncer is running/],
  ['cannot join its source', () => 'seating', /has not started/],
])("a mirror's failback follows a service that %s", async (_, phaseAt, expected) => {
  useFakeClock();
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  const readService = async (): Promise<Status | undefined> => {
    const phase = performance.now() < DOWNLOAD_MS ? phaseAt(performance.now()) : 'replicating';
    return phase && ({ ...FOLLOWING, phase, direction: { source: 'b' } } as Status);
  };
  const pair = { promoted: { clusterId: 0xbn } } as Pair;
  const obstacle = followReversal(pair, readService, new AbortController().signal);
  await vi.advanceTimersByTimeAsync(DOWNLOAD_MS);
  expect((await obstacle) ?? 'done').toMatch(expected);
});
