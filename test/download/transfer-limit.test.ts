import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  BYTES_PER_WRITE,
  estimatedSample,
  type TransferSample,
  transferAbortReason,
} from '../../src/download/transfer-limit.ts';

const MB = 1_000_000;

interface Source {
  readonly quota?: number | undefined;
  /** MB in use when the transfer begins. */
  readonly used: number;
  /** File size in MB. */
  readonly file?: number;
  /** Growth caused by overwrites, in MB per second. */
  readonly growth: number;
  /** Transfer speed in MB per second. */
  readonly link: number;
}

/**
 * Simulates a transfer that is sampled every second. If it is aborted, returns when, why, and the
 * bytes in use by then.
 */
function transfer({ quota, used, file = used, growth, link }: Source) {
  const samples: TransferSample[] = [];
  for (let second = 0; second * link < file; second += 1) {
    const usedBytes = (used + growth * second) * MB;
    samples.push({
      atMs: second * 1_000,
      receivedBytes: second * link * MB,
      size: {
        usedBytes,
        bytes: Math.max(file * MB, usedBytes),
        quotaBytes: quota === undefined ? undefined : quota * MB,
      },
    });
    const reason = transferAbortReason(samples, second * 1_000);
    if (reason !== undefined) return { second, usedBytes, reason };
  }
  return undefined;
}

test('aborts within seconds a transfer that cannot finish before the quota is reached', () => {
  const hopeless = transfer({ quota: 200, used: 84, growth: 4, link: 1 });
  expect(hopeless?.second).toBe(5);
  expect(hopeless?.reason).toMatch(
    /uses 99\.2 MiB of 190\.7 MiB, and grows by 3\.8 MiB per second/,
  );
});

test('does not take a transfer that has stopped for a slow one', () => {
  const sample = (atMs: number) => {
    const bytes = 10 * MB + 40 * atMs;
    return { atMs, receivedBytes: MB, size: { usedBytes: bytes, bytes, quotaBytes: 2_000 * MB } };
  };
  expect(transferAbortReason([sample(0), sample(6_000)], 6_000)).toBeUndefined();
});

test('allows a transfer of any duration if there is enough room', () => {
  expect(transfer({ quota: 2_000, used: 84, growth: 4, link: 1 })).toBeUndefined();
  expect(transfer({ quota: 200, used: 150, growth: 0, link: 0.1 })).toBeUndefined();
  expect(transfer({ quota: Number.POSITIVE_INFINITY, used: 84, growth: 40, link: 1 })).toBe(
    undefined,
  );
});

test('counts the free pages of a previously grown file as room', () => {
  expect(transfer({ quota: 200, used: 50, file: 185, growth: 0.5, link: 1 })).toBeUndefined();
});

test('uses the file size if the file grows despite free pages', () => {
  const size = (bytes: number) => ({ usedBytes: bytes / 2, bytes, quotaBytes: 200 * MB });
  const sample = (atMs: number, bytes: number) => ({ atMs, receivedBytes: 1, size: size(bytes) });
  expect(transferAbortReason([sample(0, 180 * MB), sample(1_000, 186 * MB)], 1_000)).toBeDefined();
  expect(
    transferAbortReason([sample(0, 180 * MB), sample(1_000, 180 * MB)], 1_000),
  ).toBeUndefined();
});

test("assumes etcd's default quota if none is known, or more if the database exceeds it", () => {
  expect(transfer({ used: 1_900, growth: 20, link: 20 })).toBeDefined();
  expect(transfer({ used: 1_000, growth: 2, link: 20 })).toBeUndefined();
  expect(transfer({ used: 5_000, growth: 0.1, link: 20 })).toBeUndefined();
});

test('extrapolates the growth of a member that stops responding', () => {
  const size = (used: number) => ({
    usedBytes: used * MB,
    bytes: used * MB,
    quotaBytes: 1_000 * MB,
  });
  const samples = [0, 1, 2].map(second => ({
    atMs: second * 1_000,
    receivedBytes: 900 * second * MB,
    size: size(500 + 10 * second),
  }));
  expect(transferAbortReason(samples, 10_000)).toBeUndefined();
  expect(transferAbortReason(samples, 45_000)).toBeDefined();
});

test('estimates growth from the number of writes if the size cannot be read', () => {
  const after = (writes: number) =>
    transferAbortReason([estimatedSample(0, 0, 0), estimatedSample(600_000, 1, writes)], 600_000);
  expect(after(10_000)).toBeUndefined();
  expect(after((512 * 1024 * 1024) / BYTES_PER_WRITE)).toBeDefined();
});

test('no steady load brings the database to its quota', async () => {
  const sources = fc.record({
    quota: fc.integer({ min: 100, max: 8_000 }),
    share: fc.integer({ min: 1, max: 80 }),
    // The remaining quota lasts at least ten seconds.
    lastsSeconds: fc.integer({ min: 10, max: 10_000 }),
    link: fc.integer({ min: 1, max: 100 }),
  });
  await fc.assert(
    fc.property(sources, ({ quota, share, lastsSeconds, link }) => {
      const used = (quota * share) / 100;
      const growth = (quota - used) / lastsSeconds;
      const end = transfer({ quota, used, growth, link });
      const reached = end === undefined ? used + (growth * used) / link : end.usedBytes / MB;
      expect(reached).toBeLessThan(quota);
    }),
  );
});
