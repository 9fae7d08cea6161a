import { expect, onTestFinished, test, vi } from 'vitest';
import { followReversal } from '../../src/cli/failback/reversal.ts';
import type { FailbackStatus } from '../../src/status/switchover-status.ts';
import type { Status } from '../../src/server/status/status.ts';
import { useFakeClock } from '../kit/clock.ts';
import { FOLLOWING } from '../server/status/example-status.ts';

const DOWNLOAD_MS = 100_000;

const FIRST: FailbackStatus = { step: 'reversing', from: 'a', to: 'b', started_at: '' };
const server = {
  call: async (): Promise<Status> => ({
    ...FOLLOWING,
    failback: performance.now() < DOWNLOAD_MS ? FIRST : { ...FIRST, step: 'completed' },
  }),
};

async function follow(readService: () => Promise<Status | undefined>): Promise<string> {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  const { signal } = new AbortController();
  const reversal = followReversal(server, FIRST, { readService, signal });
  await vi.advanceTimersByTimeAsync(DOWNLOAD_MS);
  return (await reversal).obstacle ?? 'done';
}

test.each<[string, (ms: number) => Status['phase'] | undefined, RegExp]>([
  ['downloads for long', () => 'bootstrapping', /^done/],
  ['misses a poll', ms => (ms === 1_000 ? undefined : 'bootstrapping'), /^done/],
  ['stops', ms => (ms > 1_000 ? undefined : 'bootstrapping'), /no running etcd-syncer was found/],
  ['cannot join its source', () => 'seating', /has not started/],
])("a mirror's failback follows a service that %s", async (_, phaseAt, expected) => {
  useFakeClock();
  const readService = async (): Promise<Status | undefined> => {
    const phase = performance.now() < DOWNLOAD_MS ? phaseAt(performance.now()) : 'replicating';
    return phase && ({ ...FOLLOWING, phase, direction: { source: 'b' } } as Status);
  };
  expect(await follow(readService)).toMatch(expected);
});

test("a mirror's failback waits for the changes made during the copy, but not for later ones", async () => {
  useFakeClock();
  vi.advanceTimersByTime(DOWNLOAD_MS);
  let confirmed = 9;
  const readService = async (): Promise<Status> => {
    confirmed += 1;
    return {
      ...FOLLOWING,
      direction: { source: 'b', reversed: true },
      positions: { ...FOLLOWING.positions, confirmed },
      lag: { ...FOLLOWING.lag, entries: 5 },
    };
  };
  expect(await follow(readService)).toBe('done');
  expect(confirmed).toBe(15);
});
