import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { classifyLease, QUIET_MS } from '../../../src/mirror/promote/settle-leases.ts';

const OPEN_MS = 1_000_000;
const GRANTED = 600;

/**
 * Models etcd's answer for a lease last refreshed at `refreshedMs`: the remaining TTL at some point
 * during the call, truncated to whole seconds.
 */
function timeToLive(refreshedMs: number, askedMs: number, tookMs: number, at: number) {
  const sampledMs = askedMs + tookMs * at;
  const remaining = Math.trunc((refreshedMs + GRANTED * 1_000 - sampledMs) / 1_000);
  return { atMs: askedMs + tookMs, tookMs, remaining, granted: GRANTED };
}

const ttl = fc.integer({ min: 1, max: 599 });
const tookMs = fc.integer({ min: 0, max: 5_000 });
const share = fc.double({ min: 0, max: 1, noNaN: true });

describe('a lease whose source TTL has elapsed', () => {
  test('is never considered abandoned if a client refreshed it after the promotion', async () => {
    await fc.assert(
      fc.property(ttl, share, tookMs, share, (sourceTtl, when, took, at) => {
        const askedMs = OPEN_MS + sourceTtl * 1_000;
        const refreshedMs = OPEN_MS + when * sourceTtl * 1_000;
        const found = classifyLease(timeToLive(refreshedMs, askedMs, took, at), sourceTtl, OPEN_MS);
        expect(['alive', 'unsure', 'gone']).toContain(found);
        if (took < 1_000) expect(found).not.toBe('unsure');
      }),
    );
  });

  test('is never considered alive if only etcd-syncer refreshed it', async () => {
    await fc.assert(
      fc.property(
        ttl,
        fc.integer({ min: 0, max: 200_000 }),
        tookMs,
        share,
        (sourceTtl, age, took, at) => {
          const askedMs = OPEN_MS + sourceTtl * 1_000;
          const refreshedMs = OPEN_MS - QUIET_MS - age;
          const found = classifyLease(
            timeToLive(refreshedMs, askedMs, took, at),
            sourceTtl,
            OPEN_MS,
          );
          expect(found).not.toBe('alive');
          if (took < 1_000) expect(found).not.toBe('unsure');
        },
      ),
    );
  });

  test.each([
    ['it has expired', { remaining: -1, granted: 0 }],
    ['it is about to be revoked', { remaining: 0, granted: GRANTED }],
    ['a client granted it again with its own TTL', { remaining: 5, granted: 10 }],
  ])('is left alone if %s', (_, lease) => {
    expect(classifyLease({ atMs: OPEN_MS + 11_000, tookMs: 1, ...lease }, 10, OPEN_MS)).toBe(
      'gone',
    );
  });
});
