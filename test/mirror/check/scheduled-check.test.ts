import { expect, test } from 'vitest';
import { ErrorLog } from '../../../src/base/errors/error-log.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { Metrics } from '../../../src/base/metrics.ts';
import { buildCheckReport, type CheckReport, Findings } from '../../../src/mirror/check/report.ts';
import {
  ScheduledCheck,
  type ScheduledCheckOptions,
} from '../../../src/mirror/check/scheduled-check.ts';
import { advanceUntil, useFakeClock } from '../../kit/clock.ts';
import { until } from '../../kit/until.ts';

const keys = { compared: 4, values: 4, foreign: 0, unknown: 0, total: 4, pairs: [] };
const equal = buildCheckReport(keys, new Findings(1), {
  clusterId: 1n,
  sourceRevision: 7,
  seconds: 1,
});

function started(options: Pick<ScheduledCheckOptions, 'intervalSeconds' | 'compare'>) {
  const logger = createLogger({ level: 'fatal', format: 'json' });
  const metrics = new Metrics();
  const errors = new ErrorLog(logger, metrics);
  let polls = 0;
  const check = new ScheduledCheck({
    ...options,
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
