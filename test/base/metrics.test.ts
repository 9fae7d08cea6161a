import { expect, onTestFinished, test } from 'vitest';
import { Metrics } from '../../src/base/metrics.ts';

async function samplesOf(pair: string | undefined): Promise<string[]> {
  const metrics = new Metrics('raft', pair);
  onTestFinished(() => metrics.close());
  metrics.observe('etcd_syncer_batch_seconds', 1);
  metrics.add('etcd_syncer_errors_total', 1, { code: 'LOG_LOST' });
  return (await metrics.text()).split('\n').filter(line => /^\w/.test(line));
}

test("every sample of a named service has the label `pair`, also the process's own", async () => {
  const samples = await samplesOf('k8s');
  expect(samples.filter(line => !line.includes('pair="k8s"'))).toEqual([]);
  // The alerts take a dead service's name from this metric.
  expect(samples).toContainEqual(expect.stringMatching(/^process_start_time_seconds{pair="k8s"} /));
});

test('a service without a name has no such label', async () => {
  expect((await samplesOf(undefined)).join('\n')).not.toContain('pair=');
});
