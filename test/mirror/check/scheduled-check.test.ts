import { expect, test } from 'vitest';
import { ErrorLog } from '../../../src/base/errors/error-log.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { Metrics } from '../../../src/base/metrics.ts';
import { buildCheckReport, type CheckReport, Findings } from '../../../src/check/report.ts';
import {
  ScheduledCheck,
  type ScheduledCheckOptions,
  type StoredCheck,
} from '../../../src/mirror/check/scheduled-check.ts';
import { advanceUntil, useFakeClock } from '../../kit/clock.ts';
import { evidenceInMemory } from '../../kit/evidence.ts';
import { until } from '../../kit/until.ts';

const keys = { compared: 4, values: 4, foreign: 0, unknown: 0, total: 4, pairs: [] };
const equal = buildCheckReport(keys, new Findings(1), {
  clusterId: 1n,
  sourceRevision: 7,
  seconds: 1,
});

function started(
  options: Pick<ScheduledCheckOptions, 'intervalSeconds' | 'compare'>,
  evidence = evidenceInMemory<StoredCheck>(),
) {
  const logger = createLogger({ level: 'fatal', format: 'json' });
  const metrics = new Metrics();
  const errors = new ErrorLog(logger, metrics);
  let polls = 0;
  const check = new ScheduledCheck({
    ...options,
    evidence,
    isReplicating: () => {
      polls += 1;
      return polls > 2;
    },
    close: () => undefined,
    metrics,
    errors,
    logger,
  });
  const metric = async (name: string): Promise<number> =>
    Number(new RegExp(`^etcd_syncer_check_${name} (.+)$`, 'm').exec(await metrics.text())?.[1]);
  return { check, errors, metric };
}

test('runs the first check as soon as replication has caught up', async () => {
  useFakeClock();
  const runs: number[] = [];
  const { check, metric } = started({
    intervalSeconds: 20,
    compare: async run => {
      runs.push(run);
      return equal;
    },
  });
  await advanceUntil(() => check.last !== undefined, 'a check before a full interval', 15_000);
  expect(runs).toEqual([0]);
  expect([await metric('interval_seconds'), await metric('failures_total')]).toEqual([20, 0]);
  expect(await metric('last_success_timestamp_seconds')).toBeGreaterThan(0);
  await check.stop();
  expect(await metric('interval_seconds')).toBe(0);
});

test('counts a check with only unsettled differences as failed', async () => {
  const unknown: CheckReport = { ...equal, unsettled: 1 };
  const { check, errors, metric } = started({ intervalSeconds: 1, compare: async () => unknown });
  await until(() => errors.recent.length > 0, 'the error to be reported');
  await check.stop();
  expect(errors.recent.map(({ code }) => code)).toEqual(['CHECK_NO_PAIR']);
  expect(await metric('failures_total')).toBeGreaterThan(0);
  expect([await metric('last_success_timestamp_seconds'), check.last]).toEqual([0, undefined]);
});

test.each([
  ['a repair', 10_000],
  ['a change by other means', 90_000],
])(
  'differences survive a restart, and their sample is checked again after %s',
  async (cause, withinMs) => {
    useFakeClock();
    const evidence = evidenceInMemory<StoredCheck>();
    const different = { ...equal, total: 2, counts: { ...equal.counts, value: 2 } };
    const first = started(
      { intervalSeconds: 2, compare: async run => (run === 1 ? different : equal) },
      evidence,
    );
    await advanceUntil(() => first.check.last?.differences === 2, 'the differences', 15_000);
    await first.check.stop();

    const runs: number[] = [];
    const compare = async (run: number) => {
      runs.push(run);
      return equal;
    };
    const { check, metric } = started({ intervalSeconds: 86_400, compare }, evidence);
    await until(() => check.last !== undefined, 'the stored result');
    expect(check.last).toEqual(first.check.last);
    expect(await metric('differences{kind="value"}')).toBe(2);
    if (cause === 'a repair') check.noteRepair();
    await advanceUntil(() => check.last?.differences === 0, 'the next check', withinMs);
    await check.stop();
    expect(runs).toEqual([1]);
    expect((await evidence.load())?.last.differences).toBe(0);
  },
);
