import { pino } from 'pino';
import { expect, test, vi } from 'vitest';
import { findNotServing, type MemberProbe, waitLimitMs } from '../../src/clusters/serving.ts';
import { useFakeClock } from '../kit/clock.ts';

const member = { name: 'm3', client_urls: ['http://m3:2379'] };
const hang = (): Promise<never> => new Promise(() => undefined);
const refuse = (): Promise<never> => Promise.reject(new Error('refused'));

test.each<[string, Partial<MemberProbe>, number, boolean]>([
  ['loads its data', {}, 40_000, true],
  ['is down', { ping: refuse }, 0, false],
  ['is frozen', { ping: hang }, 500, false],
  ['may still be connecting', { ping: hang, isUnconnected: true }, 2_000, false],
  ['makes no progress', { progress: () => undefined }, 2_000, false],
  ['never finishes loading', { read: hang }, 60_000, false],
])('the wait for a member that %s', async (_, behavior, waitMs, serves) => {
  useFakeClock();
  const probe: MemberProbe = {
    member,
    ping: async () => undefined,
    read: async () => performance.now() >= 40_000 || refuse(),
    progress: () => performance.now(),
    ...behavior,
  };
  const { signal } = new AbortController();
  const wait = { limitMs: 60_000, logger: pino({ enabled: false }), signal };
  const result = findNotServing([probe], wait).then(found => [found, performance.now()]);
  await vi.advanceTimersByTimeAsync(waitMs);
  expect(await result).toEqual([serves ? [] : [member], waitMs]);
});

test("the limit follows the promotion's duration, and spares the lease grace", () => {
  expect(waitLimitMs(200, 0)).toBe(3_000);
  expect(waitLimitMs(90_000, 0)).toBe(90_000);
  expect(waitLimitMs(90_000, 60)).toBe(15_000);
});
