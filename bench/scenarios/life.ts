import type { EtcdCluster } from '../../test/kit/cluster.ts';
import { sumOfMetric } from '../../test/kit/source-load.ts';
import { pidsOf, startDestination } from '../clusters.ts';
import { Clients } from '../life/clients.ts';
import { startAgedSource, VALUE_BYTES } from '../life/clusters.ts';
import { Service, type Setup } from '../life/service.ts';
import { measureStep } from '../life/step-meter.ts';
import { type Life, LOST_KEYS_STEPS, SMALL_VALUE_BYTES, STEPS } from '../life/steps.ts';
import { finite } from '../report.ts';
import { type RecordStep, rounds, scaled, type Variant } from '../rounds.ts';
import { measureStatusOfHost } from '../status-of-host.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';

const KEYS = 500_000;
const LEASES = 5_000;
const LOG_TAIL_LENGTH = 8_000;

const BASELINES: Readonly<Record<string, readonly string[]>> = {
  'failover in rehearsal': ['first copy', 'failover'],
  'failback, many keys': ['failback, few keys'],
};

interface Walk extends Setup {
  readonly losesKeys?: boolean;
}

const SETUPS: Readonly<Record<string, Walk>> = {
  'replica mode': { mode: 'replica', instances: 1 },
  'mirror mode': { mode: 'mirror', instances: 1 },
  'replica mode, ha': { mode: 'replica', instances: 2 },
  'mirror mode, ha': { mode: 'mirror', instances: 2 },
  'replica mode, lost keys': { mode: 'replica', instances: 1, losesKeys: true },
};

export const life: Scenario = {
  name: 'life',
  what: 'Every operation in turn, on a database of 1 GB times --scale, under writes and compactions.',
  compared: ['whole_s', 'syncer_cpu_s'],
  run: options =>
    rounds(options, [
      ...Object.entries(SETUPS).map(
        ([name, setup]): Variant => ({
          name,
          isSyncer: true,
          measure: (each, recordStep) => walk(each, setup, recordStep),
        }),
      ),
      { name: 'status', isSyncer: true, measure: measureStatusOfHost },
    ]),
};

/** Records each step, and returns the peaks of all. */
async function walk(
  options: ScenarioOptions,
  { losesKeys, ...setup }: Walk,
  record: RecordStep,
): Promise<Figures> {
  const { build, progress, lastStep } = options;
  const steps = losesKeys ? LOST_KEYS_STEPS : STEPS;
  const valueBytes = losesKeys ? SMALL_VALUE_BYTES : VALUE_BYTES;
  if (lastStep !== undefined && !(lastStep in steps))
    throw new Error(`--last-step must be one of: ${Object.keys(steps).join(', ')}`);
  const [keys, leases] = [scaled(options, KEYS), scaled(options, LEASES, 10)];
  await using source = await startAgedSource(options, keys, leases, valueBytes);
  await using destination = await startDestination(options);
  await using service = new Service(build, progress);
  await using clients = new Clients(leases, !losesKeys, progress);
  await clients.moveTo(source);
  const pair: Life = {
    ...setup,
    service,
    clients,
    keys,
    leases,
    primary: source,
    standby: destination,
  };
  const groups = () => ({
    syncer: service.pids,
    source: pidsOf(source),
    destination: pidsOf(destination),
  });

  const peaks = { syncer_mb: 0, disk_mb: 0 };
  for (const [name, step] of Object.entries(steps)) {
    await step(pair, async work => {
      clients.takeLongestPause();
      const sentBefore = await sentMib(source);
      const figures = await measureStep(groups, service.dir, work);
      const observed = finite([
        ['write_pause_s', clients.takeLongestPause()],
        ['source_sent_mb', (await sentMib(source)) - sentBefore],
      ]);
      record(name, { ...figures, ...observed }, BASELINES[name] ?? []);
      peaks.syncer_mb = Math.max(peaks.syncer_mb, figures.syncer_mb ?? 0);
      peaks.disk_mb = Math.max(peaks.disk_mb, figures.disk_mb ?? 0);
    }).catch((cause: unknown) => {
      const logs = service.instances.map(({ output }) => output.slice(-LOG_TAIL_LENGTH));
      throw new Error(`the step "${name}" failed:\n${logs.join('\n')}`, { cause });
    });
    if (name === lastStep) break;
  }
  return peaks;
}

/** What the members have sent to clients and peers, before compression. NaN while they are down. */
async function sentMib(cluster: EtcdCluster): Promise<number> {
  if (cluster.members.some(({ isRunning }) => !isRunning)) return Number.NaN;
  const series = /^etcd_network_(client_grpc|peer)_sent_bytes_total/;
  return (await sumOfMetric(cluster, series)) / 1024 ** 2;
}
