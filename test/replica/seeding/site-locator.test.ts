import { expect, test, vi } from 'vitest';
import type { Context } from '../../../src/config/context.ts';
import { transferPolicyOf } from '../../../src/download/transfer-policy.ts';
import { nearerSide, SiteLocator } from '../../../src/replica/seeding/site-locator.ts';
import { useFakeClock } from '../../kit/clock.ts';

test.each([
  ["at the standby's site", [30, 31], [0.5, 1], 'destination'],
  ["at the source's site, as after a switchover", [0.5, 1], [30], 'source'],
  ['at a third site', [20], [35], undefined],
  ['with everything at one site', [0.3], [1.5], undefined],
  ['with a destination that spans the sites', [30], [0.5, 30], undefined],
  ['without a response from the source', [], [0.5], undefined],
])('the nearer cluster %s', (_, source, destination, side) => {
  expect(nearerSide({ source, destination })).toBe(side);
});

test('keeps its result during an outage, and measures again later', async () => {
  useFakeClock();
  const roundTrips = { source: [30], destination: [1] };
  const sites = new SiteLocator(async side => roundTrips[side]);
  const locateLater = async (): Promise<boolean[]> => {
    await vi.advanceTimersByTimeAsync(60_000);
    sites.isLocal('source');
    await vi.advanceTimersByTimeAsync(0);
    return [sites.isLocal('source'), sites.isLocal('destination')];
  };
  expect(sites.isLocal('destination')).toBe(false);
  expect(await locateLater()).toEqual([false, true]);
  roundTrips.source = [];
  expect(await locateLater()).toEqual([false, true]);
  Object.assign(roundTrips, { source: [30], destination: [30] });
  expect(await locateLater()).toEqual([false, false]);
});

test('a local transfer neither waits for the rate limit nor uses it up', async () => {
  useFakeClock();
  const context = { config: { snapshotRateLimit: 1_000 } } as Context;
  const done: string[] = [];
  const send = async (name: string, bytes: number, isLocal: boolean): Promise<void> => {
    const { limiter } = transferPolicyOf(context, () => isLocal);
    await limiter?.take(bytes, new AbortController().signal);
    done.push(name);
  };
  const sent = [
    send('local', 1e6, true),
    send('first', 1_000, false),
    send('second', 1_000, false),
  ];
  await vi.advanceTimersByTimeAsync(1_000);
  expect(done).toEqual(['local', 'first']);
  await vi.advanceTimersByTimeAsync(1_000);
  await Promise.all(sent);
});
