import { expect, onTestFinished, test, vi } from 'vitest';
import { Metrics } from '../../../src/base/metrics.ts';
import { exportMetrics } from '../../../src/server/status/export-metrics.ts';
import { useFakeClock } from '../../kit/clock.ts';
import { recorded } from './recorded-states.ts';

test("an instance that no longer leads has none of the standby's gauges", async () => {
  let { status } = recorded('replica', 'healthy');
  const metrics = new Metrics();
  onTestFinished(() => metrics.close());
  exportMetrics(metrics, () => status);
  const series = async () => (await metrics.text()).match(/^etcd_syncer_replica_member.*/gm) ?? [];
  expect(await series()).toContain('etcd_syncer_replica_members_absent 0');
  const { replica: _, ...passive } = status;
  status = passive;
  expect(await series()).toEqual([]);
});

test.each([
  ['a gap', {}, 2],
  ['a switchover', { continues: true }, 1],
] as const)('the history counts its windows around %s', async (_, transition, count) => {
  const time = '2026-03-01T14:05:00.000Z';
  const first = { timeline: 1, cluster_id: 'a', from_revision: 1, from: time, to: time };
  const windows = [first, { ...first, timeline: 2, ...transition }];
  const history = { retention_seconds: 3_600, bytes: 0, limit_bytes: 0, windows };
  const metrics = new Metrics();
  onTestFinished(() => metrics.close());
  exportMetrics(metrics, () => ({ ...recorded('replica', 'healthy').status, history }));
  expect(await metrics.text()).toContain(`etcd_syncer_history_windows ${count}\n`);
});

test("the dashboard's table gets the status's answers, and no age after a promotion", async () => {
  let { status, now } = recorded('replica', 'source-down');
  useFakeClock();
  vi.setSystemTime(now);
  const metrics = new Metrics();
  onTestFinished(() => metrics.close());
  exportMetrics(metrics, () => status);
  const series = async () =>
    (await metrics.text()).match(/(?<=^etcd_syncer_)(primary_info|standby_age|can_fail).*/gm);
  const { source, standby_data } = status.overview;
  const age = now / 1_000 - Date.parse(standby_data.as_of ?? '') / 1_000;
  expect(age).toBeGreaterThan(status.lag.seconds);
  expect(await series()).toEqual([
    `primary_info{primary="${source.name}"} 1`,
    `standby_age_seconds ${age}`,
    'can_fail_over{answer="yes"} 1',
  ]);
  ({ status } = recorded('replica', 'promoted'));
  expect(await series()).toEqual([
    `primary_info{primary="${status.overview.destination.name}"} 1`,
    'can_fail_over{answer="no"} 1',
  ]);
});
