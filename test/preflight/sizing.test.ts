import { randomBytes } from 'node:crypto';
import { linkSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { diskUsage } from '../../src/base/util/disk-usage.ts';
import { loadConfig } from '../../src/config/load.ts';
import { MemberMetrics } from '../../src/etcd/client/member-metrics.ts';
import { evaluateDisk, evaluateRetention } from '../../src/preflight/sizing.ts';
import { measureWriteRate } from '../../src/preflight/write-rate.ts';
import { useFakeClock } from '../kit/clock.ts';

const GIB = 1024 ** 3;
const DAY = { historyRetention: '24h' };
const perDay = (gib: number) => ({ bytesPerSecond: (gib * GIB) / 86_400, seconds: 7_200 });

test.each([
  [{}, 100, 37],
  [{ mode: 'replica' }, 100, 29],
  [{ mode: 'replica', ...DAY }, 1, 53],
  [DAY, 1, 61],
  [DAY, 100, 253],
  [{ ...DAY, logMaxSize: '200GiB' }, 100, 253],
])('with %j, 4 GiB of data and %d GiB of writes a day need %d GiB', (flags, writes, needed) => {
  const load = { databaseBytes: 4 * GIB, writeRate: perDay(writes) };
  const findingWith = (bytes: number) => evaluateDisk(loadConfig(flags, {}), load, bytes);
  expect(findingWith(needed * GIB).state).toBe('ok');
  expect(findingWith(needed * GIB - 1)).toMatchObject({
    code: 'DISK_SPACE',
    text: expect.stringContaining(`needs ${needed}.0 GiB`),
  });
});

test('what the source does not tell is not counted as zero', () => {
  const config = loadConfig(DAY, {});
  const load = { databaseBytes: undefined, writeRate: undefined };
  expect(evaluateDisk(config, load, 99 * GIB).text).toContain('needs more than 9.0 GiB');
  expect(evaluateRetention(config, undefined)).toMatchObject([{ state: 'skipped' }]);
});

test('a limit that would shorten the history draws a warning, which names one that does not', () => {
  const findingsWith = (flags: Record<string, string | undefined>) =>
    evaluateRetention(loadConfig(flags, {}), perDay(6));
  const [finding] = findingsWith(DAY);
  expect(finding?.code).toBe('HISTORY_SHORTENED');
  const logMaxSize = finding?.text.split('--log-max-size=')[1];
  expect(findingsWith({ ...DAY, logMaxSize })).toMatchObject([{ state: 'ok' }]);
  expect(findingsWith({})).toEqual([]);
});

test('a limit that only a sample supports comes with the advice to check again', () => {
  const textAfter = (seconds: number) =>
    evaluateRetention(loadConfig(DAY, {}), { bytesPerSecond: 200, seconds })[0]?.text;
  expect(textAfter(1)).toContain('check again');
  expect(textAfter(7_200)).not.toContain('check again');
});

test('a history that fits the limit is not promised on a short disk', () => {
  expect(evaluateRetention(loadConfig(DAY, {}), perDay(1), true)[0]?.text).toContain('disk space');
});

type Member = readonly [id: number, uptime: number, walBytes: number];

test.each<[string, Member[], Member[], number | undefined]>([
  [
    "the oldest member's average",
    [
      [1, 60, 9e9],
      [2, 7_200, 72_000],
    ],
    [],
    10,
  ],
  [
    'a sample at a new member',
    [[1, 60, 9e9]],
    [
      [2, 1, 0],
      [1, 61, 9e9 + 500],
    ],
    500,
  ],
  ['a longer sample at a busy one', [[1, 60, 0]], [[1, 61, 1e6]], 200_000],
  ['unknown if that restarts', [[1, 60, 9e9]], [[1, 0, 0]], undefined],
  ['unknown without metrics', [], [], undefined],
])('the write rate is %s', async (_, before, after, expected) => {
  useFakeClock();
  const pageOf = ([id, uptime, walBytes]: Member) =>
    new MemberMetrics(`etcd_server_id{server_id="${id}"} 1
process_start_time_seconds ${Date.now() / 1_000 - uptime}
etcd_disk_wal_write_bytes_total ${walBytes}`);
  let members = before;
  const rate = await measureWriteRate(
    async () => members.map(pageOf),
    async ms => {
      await vi.advanceTimersByTimeAsync(ms);
      members = after;
    },
  );
  expect(rate?.bytesPerSecond).toBe(expected);
});

test('a segment that the log and the history share is counted once', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-usage-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  mkdirSync(join(dir, 'inner'));
  writeFileSync(join(dir, 'inner/a'), randomBytes(1e6), { flush: true });
  linkSync(join(dir, 'inner/a'), join(dir, 'inner/b'));
  expect(Math.round((await diskUsage([dir, join(dir, 'missing')])) / 1e6)).toBe(1);
});
