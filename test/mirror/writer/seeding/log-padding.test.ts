import { expect, test, vi } from 'vitest';
import { createLogger } from '../../../../src/base/logger.ts';
import { LogPadding } from '../../../../src/mirror/writer/seeding/log-padding.ts';

const MIB = 1024 ** 2;
const logger = createLogger({ level: 'silent', format: 'json' });

/** Returns the size of each raft entry of a copy. */
async function copy(totalBytes: number, batchBytes = MIB / 2): Promise<number[]> {
  const log: number[] = [];
  const padding = new LogPadding(async count => {
    log.push(...new Array<number>(count).fill(0));
  }, logger);
  for (let sent = 0; sent < totalBytes; sent += batchBytes) {
    log.push(batchBytes);
    await padding.onBatch(batchBytes);
  }
  return log;
}

test.for([
  { mib: 100, retainedMib: 40 },
  { mib: 2_000, retainedMib: 100 },
])('no 5,000 entries of a copy of $mib MiB hold more than $retainedMib MiB', async each => {
  const log = await copy(each.mib * MIB);
  let [retained, peak] = [0, 0];
  for (const [index, bytes] of log.entries()) {
    retained += bytes - (log[index - 5_000] ?? 0);
    peak = Math.max(peak, retained);
  }
  expect(peak / MIB).toBeLessThan(each.retainedMib);
  expect(peak / MIB).toBeGreaterThan(0.8 * each.retainedMib);
});

test('pads neither a small copy nor small batches', async () => {
  expect(await copy(4 * MIB)).not.toContain(0);
  expect(await copy(100 * MIB, 6_000)).not.toContain(0);
});

test('a destination that refuses the entries is seldom asked again', async () => {
  const addEntries = vi.fn(() => Promise.reject(new Error('denied')));
  const padding = new LogPadding(addEntries, logger);
  for (let mib = 0; mib < 60; mib += 1) await padding.onBatch(MIB);
  expect(addEntries).toHaveBeenCalledTimes(2);
});
