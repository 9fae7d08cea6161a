import { beforeEach, expect, test, vi } from 'vitest';
import type { Answer } from '../../../src/base/net/dns-search.ts';
import { Resolver } from '../../../src/base/net/resolver.ts';
import { useFakeClock } from '../../kit/clock.ts';

beforeEach(useFakeClock);

const found = (...addresses: string[]): Answer => ({ kind: 'found', addresses });
const FAILED: Answer = { kind: 'failed', reason: 'name server 10.0.0.53 does not respond' };

/** A resolver whose look-ups stay in flight until the test answers them. */
function setUp(stored: Record<string, string[]> = {}) {
  const asked: string[] = [];
  const inFlight = new Map<string, (answer: Answer) => void>();
  const resolver = new Resolver({
    find: name => {
      asked.push(name);
      return new Promise(resolve => inFlight.set(name, resolve));
    },
  });
  resolver.restoreFrom(async () => stored);
  const answer = async (name: string, value: Answer): Promise<void> => {
    await vi.advanceTimersByTimeAsync(0);
    inFlight.get(name)?.(value);
    await vi.advanceTimersByTimeAsync(0);
  };
  /** Starts resolving, and returns a function that gives the outcome so far. */
  const resolve = (name: string): (() => unknown) => {
    let outcome: unknown = 'waiting';
    resolver.resolve(name).then(
      addresses => (outcome = addresses),
      ({ code, message }) => (outcome = `${code}: ${message}`),
    );
    return () => outcome;
  };
  return { resolver, asked, answer, resolve };
}

test('returns an address without a look-up', async () => {
  const { resolver, asked } = setUp();
  expect(await resolver.resolve('[::1]')).toEqual(['::1']);
  await resolver.refresh(['10.0.0.1']);
  expect(asked).toEqual([]);
});

test('runs one look-up per name, and lets no name delay another', async () => {
  const { asked, answer, resolve } = setUp();
  for (let i = 0; i < 50; i += 1) {
    for (const name of ['a1', 'a2', 'a3']) resolve(name);
    await vi.advanceTimersByTimeAsync(100);
  }
  const standby = resolve('b1');
  await answer('b1', found('fd00::1', '10.1.0.1'));
  expect(standby()).toEqual(['10.1.0.1', 'fd00::1']);
  expect(asked).toEqual(['a1', 'a2', 'a3', 'b1']);
});

test('falls back to stored addresses after a short wait, and then at once', async () => {
  const { resolver, answer, resolve } = setUp({ b1: ['10.1.0.1'] });
  const first = resolve('b1');
  await vi.advanceTimersByTimeAsync(250);
  expect(first()).toEqual(['10.1.0.1']);
  await answer('b1', FAILED);
  await vi.advanceTimersByTimeAsync(60_000);
  const later = resolve('b1');
  await vi.advanceTimersByTimeAsync(0);
  expect(later()).toEqual(['10.1.0.1']);
  expect(resolver.problems).toEqual([
    { name: 'b1', reason: expect.stringContaining('10.0.0.53'), addresses: ['10.1.0.1'] },
  ]);
  await answer('b1', found('10.1.0.1'));
  expect(resolver.problems).toEqual([]);
});

test('never returns the old address of a moved name if the answer is prompt', async () => {
  const { answer, resolve } = setUp({ b1: ['10.1.0.1'] });
  const outcome = resolve('b1');
  await vi.advanceTimersByTimeAsync(200);
  await answer('b1', found('10.1.0.2'));
  expect(outcome()).toEqual(['10.1.0.2']);
});

test('fails before the deadline of a call with an error that names DNS, and keeps a late answer', async () => {
  const { resolver, answer, resolve } = setUp();
  const outcome = resolve('b1');
  await vi.advanceTimersByTimeAsync(4_000);
  expect(outcome()).toBe('EAI_AGAIN: the DNS look-up of b1 failed: no name server has responded');
  await answer('b1', found('10.1.0.1'));
  expect(await resolver.resolve('b1')).toEqual(['10.1.0.1']);
});

test('forgets the addresses of a deleted name', async () => {
  const { resolver, answer, resolve } = setUp({ b1: ['10.1.0.1'] });
  const outcome = resolve('b1');
  await answer('b1', { kind: 'absent', reason: 'no such name' });
  expect(outcome()).toBe('ENOTFOUND: the DNS look-up of b1 failed: no such name');
  expect(resolver.known).toEqual({});
});

test('refreshes stored names too, but reports only those that this process uses', async () => {
  const { resolver, asked, answer } = setUp({ old: ['10.0.0.7'] });
  await resolver.refresh(['b1']);
  for (const name of asked) await answer(name, FAILED);
  expect(asked).toEqual(['old', 'b1']);
  expect(resolver.problems.map(({ name }) => name)).toEqual(['b1']);
  await vi.advanceTimersByTimeAsync(30_000);
  await resolver.refresh([]);
  expect(resolver.problems).toEqual([]);
});

test('remembers a bounded number of names', async () => {
  const resolver = new Resolver({ find: async () => found('10.0.0.1') });
  for (let i = 0; i < 300; i += 1) await resolver.resolve(`member-${i}`);
  expect(Object.keys(resolver.known)).toHaveLength(256);
  expect(resolver.known).toHaveProperty('member-299');
});
