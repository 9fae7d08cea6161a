// Looks for leaks in both modes and the gateway. See docs/internals/testing.md.
import { setTimeout as sleep } from 'node:timers/promises';
import { binariesFor } from '../../kit/binaries.ts';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { differences, readContents } from '../../kit/compare.ts';
import { withServerName } from '../../kit/server-name.ts';
import { until } from '../../kit/until.ts';
import { prefixed, type Results } from '../control-plane/checks.ts';
import type { Drill } from '../findings.ts';
import { mib } from '../memory.ts';
import { Clients, VALUE_BYTES, WRITES_PER_SECOND } from './clients.ts';
import { type Deployment, startDeployment } from './deployment.ts';
import { type DiskUsage, diskUsage, readSamples, type Sample } from './samples.ts';
import { sustainedPeak, trendOf } from './trend.ts';

const MINUTE_MS = 60_000;
const MIB = 1024 ** 2;
const DEFAULT_MINUTES = 60;
const WARM_UP_SHARE = 1 / 6;
/** The history is pruned once a second, so an excess must not last for two samples. */
const DISK_SAMPLE_MS = 2_000;
/** What a full log still accepts, so that its last entries can be committed. */
const LOG_OVERRUN_BYTES = 4 * MIB;
/** The bases that the history may keep in addition to --log-max-size. */
const KEPT_BASES = 4;
/** With less of the planned load, a level series would prove too little. */
const MIN_LOAD_SHARE = 0.9;

/** The growth that counts as noise. In an hour, 2 MiB is about 5 bytes for each write. */
const MEASURES = [
  { field: 'heap', tolerance: 2 * MIB, format: mib },
  { field: 'buffers', tolerance: 2 * MIB, format: mib },
  { field: 'descriptors', tolerance: 10, format: String },
  { field: 'timers', tolerance: 10, format: String },
] as const;
const OTHER_FILES = { field: 'other', tolerance: 2 * MIB, format: mib } as const;

const MODES = ['replica', 'mirror'] as const;

export const soak: Drill = {
  name: 'soak',
  about: 'both modes and a gateway for an hour: no leak, and the disk stays within its limits',
  async run(options, findings) {
    const minutes = options.minutes || DEFAULT_MINUTES;
    const warmUpMs = WARM_UP_SHARE * minutes * MINUTE_MS;
    const warmUpBytes = (warmUpMs / 1_000) * WRITES_PER_SECOND * VALUE_BYTES;
    const logMaxBytes = MIB * Math.ceil(warmUpBytes / 2 / MIB);
    // Before 3.6, etcd allows only one learner.
    const programs = /^3\.[45]\./.test(options.source.version)
      ? await binariesFor('3.6')
      : options.source;
    findings.figure('etcd of all three clusters', programs.version);

    await using resources = new AsyncDisposableStack();
    const deployment = await startDeployment(resources, programs, logMaxBytes);
    const { primary, gateway, credentials } = deployment;
    const hosts = withServerName(`https://${gateway.address}`);
    const clients = resources.use(new Clients({ hosts, credentials }));
    const fromMs = Date.now() + warmUpMs;
    const toMs = Date.now() + minutes * MINUTE_MS;

    const disks = { replica: [] as DiskUsage[], mirror: [] as DiskUsage[] };
    const sampleDisks = async (): Promise<void> => {
      await sleep(warmUpMs);
      for (const mode of MODES) {
        const isReached = deployment[mode].syncer.output.includes('HISTORY_SHORTENED');
        findings.check(`${mode}: history full after the warm-up`, isReached, String(isReached));
      }
      for (; Date.now() < toMs; await sleep(DISK_SAMPLE_MS))
        for (const mode of MODES) disks[mode].push(diskUsage(deployment[mode].syncer.dataDir));
    };
    const disturb = async (): Promise<void> => {
      for (let minute = 0; minute < minutes; minute += 1) {
        await sleep(Math.max(0, toMs - (minutes - minute - 0.5) * MINUTE_MS - Date.now()));
        await electAndCompact(primary, minute % 2 === 0 ? 'SIGKILL' : 'SIGTERM');
        throwIfExited(deployment);
        console.error(`  minute ${minute + 1} of ${minutes}: ${clients.puts} puts`);
      }
    };
    await Promise.all([sampleDisks(), disturb()]);
    await clients.stop();
    throwIfExited(deployment);

    const rate = clients.puts / (60 * minutes);
    findings.check('puts per second', rate >= MIN_LOAD_SHARE * WRITES_PER_SECOND, rate.toFixed(0));
    findings.figure('completed client sessions', clients.sessions);
    findings.figure('client errors', `${clients.failures} ${clients.lastFailure}`);
    for (const name of [...MODES, 'gateway'] as const) {
      const results = prefixed(findings, name);
      const samples = readSamples(deployment.samplesFile(name));
      checkProcess(
        samples.filter(({ atMs }) => fromMs <= atMs && atMs <= toMs),
        results,
      );
      if (name !== 'gateway') checkDisk(disks[name], logMaxBytes, results);
    }
    await checkStandbys(deployment, findings);
  },
};

/** Restarts the leader, which also breaks its connections to the learners and the gateway. */
async function electAndCompact(primary: EtcdCluster, signal: NodeJS.Signals): Promise<void> {
  const leader = await primary.leader();
  await leader.stop(signal);
  await primary.leader();
  leader.start();
  await primary.ready();
  await until(async () => {
    const { header } = JSON.parse(await primary.etcdctl(['get', '/', '-w', 'json']));
    await primary.etcdctl(['compact', String(header.revision)]);
    return true;
  }, 'a compaction');
}

function throwIfExited({ replica, mirror, gateway }: Deployment): void {
  const processes = [
    ['replica', replica.syncer.isRunning, replica.syncer],
    ['mirror', mirror.syncer.isRunning, mirror.syncer],
    ['gateway', gateway.program.isRunning, gateway],
  ] as const;
  for (const [name, isRunning, { output }] of processes)
    if (!isRunning) throw new Error(`the ${name} has exited:\n${output.slice(-3_000)}`);
}

function checkProcess(samples: readonly Sample[], results: Results): void {
  for (const measure of MEASURES) checkTrend(measure.field, samples, measure, results);
  const span = (field: 'cpuMs' | 'atMs'): number =>
    Number(samples.at(-1)?.[field]) - Number(samples[0]?.[field]);
  results.figure('CPU', `${((100 * span('cpuMs')) / span('atMs')).toFixed(0)}% of a core`);
}

function checkDisk(samples: readonly DiskUsage[], logMaxBytes: number, results: Results): void {
  const baseBytes = Math.max(...samples.map(({ largestBase }) => largestBase));
  const limits = {
    log: logMaxBytes + LOG_OVERRUN_BYTES,
    history: logMaxBytes + KEPT_BASES * baseBytes,
  };
  for (const part of ['log', 'history'] as const) {
    const peak = sustainedPeak(samples.map(sample => sample[part]));
    const holds = 0 < peak && peak <= limits[part];
    results.check(`peak of the ${part}`, holds, `${mib(peak)} of ${mib(limits[part])}`);
  }
  checkTrend('other files', samples, OTHER_FILES, results);
}

function checkTrend<Field extends string>(
  what: string,
  samples: readonly Readonly<Record<Field, number>>[],
  measure: { field: Field; tolerance: number; format: (value: number) => string },
  results: Results,
): void {
  const { field, tolerance, format } = measure;
  const series = samples.map(sample => sample[field]);
  const { first, last, isRising } = trendOf(series, tolerance);
  results.check(`${what}, first and last third`, !isRising, `${format(first)} to ${format(last)}`);
}

async function checkStandbys(deployment: Deployment, results: Results): Promise<void> {
  const { primary, replica, mirror, credentials } = deployment;
  const read = (endpoints: readonly string[]) => readContents(endpoints, undefined, credentials);
  await until(async () => (await read(primary.endpoints)).leases.size === 0, 'leases to expire');
  const standbys = { replica: replica.members, mirror: mirror.standby.members };
  for (const mode of MODES) {
    let keys = 0;
    await until(async () => {
      const expected = await read(primary.endpoints);
      const actual = await read(standbys[mode].map(({ clientUrl }) => clientUrl));
      const [difference] = differences(expected, actual);
      if (difference !== undefined) throw new Error(difference);
      keys = actual.keys.size;
      return true;
    }, `the ${mode}'s standby to equal the primary`);
    results.check(`${mode}: the standby equals the primary`, keys > 0, `${keys} keys`);
  }
  // A replica also has the primary's revision and hash.
  await replica.untilEqual();
}
