import { expect, onTestFinished, test } from 'vitest';
import { Metrics } from '../../../src/base/metrics.ts';
import { exportMetrics } from '../../../src/server/status/export-metrics.ts';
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
