import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdCluster } from '../../test/kit/cluster.ts';
import { logFlags } from '../../test/kit/log-flags.ts';
import { startRestoredStandby } from '../../test/kit/new-standby.ts';
import { Program } from '../../test/kit/program.ts';
import { loadInBulk } from '../bulk-load.ts';
import { LARGE_QUOTA, pidsOf, startDestination, startSource } from '../clusters.ts';
import { expectSameKeys } from '../compare.ts';
import { SYNCER } from '../contenders.ts';
import { cpuSeconds, Meter } from '../measure.ts';
import { measureLimit } from '../measure-catch-up.ts';
import { measureFirstCopy, sampleMakeMirror } from '../measure-first-copy.ts';
import { rounds, scaled, type Variant } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';
import { putsOnly } from '../workloads.ts';

const KEYS = 1_000_000;
const VALUE_BYTES = 256;
const POLL_MS = 20;

export const bootstrap: Scenario = {
  name: 'bootstrap',
  what: `Initial copy of keys with ${VALUE_BYTES} B values: into an empty destination from a snapshot file or from the source's raft snapshot, and into a new standby restored from the file.`,
  compared: ['rate_per_s'],
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  const keys = scaled(options, KEYS);
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-bench-bootstrap-'));
  const file = join(dir, 'source.db');
  // Keep the log short enough that a new member is sent a snapshot.
  const flags = logFlags(options.source, 10, 5);
  await using source = await startSource(options, flags);
  try {
    options.progress(`filling the source with ${keys} keys`);
    await loadInBulk(source, keys, VALUE_BYTES);
    // `snapshot save` accepts only one endpoint.
    await source.etcdctl(['snapshot', 'save', file], undefined, source.endpoints.slice(0, 1));
    const syncer = (from: string, measure: Variant['measure']): Variant => ({
      name: `etcd-syncer, ${from}`,
      isSyncer: true,
      baselines: ['limit', 'make-mirror'],
      measure,
    });
    await rounds(options, [
      { name: 'limit', measure: run => measureLimit(run, putsOnly(keys, VALUE_BYTES)) },
      syncer('file', run => fromFile(run, source, keys, file)),
      syncer('new standby', run => newStandby(run, source, keys, file)),
      syncer('MsgSnap', run => measureFirstCopy(run, SYNCER, source, keys)),
      { name: 'make-mirror', measure: run => sampleMakeMirror(run, source) },
      {
        name: 'snapshot restore',
        baselines: ['limit'],
        measure: run => restore(run, keys, file, join(dir, 'restored')),
      },
    ]);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

/** Times the whole `bootstrap` command, including process start-up. */
async function fromFile(
  options: ScenarioOptions,
  source: EtcdCluster,
  keys: number,
  file: string,
): Promise<Figures> {
  await using destination = await startDestination(options);
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-bench-state-'));
  const started = performance.now();
  await using program = new Program(
    [
      'bootstrap',
      `--snapshot=${file}`,
      `--data-dir=${dir}`,
      `--source-endpoints=${source.endpoints[0]}`,
      `--dest-endpoints=${destination.endpoints[0]}`,
    ],
    {},
    options.build,
  );
  try {
    const meter = new Meter({
      replica: program.pid,
      destination: pidsOf(destination),
    });
    let figures: Figures = {};
    const exited = program.exited();
    while (program.isRunning) {
      figures = meter.readIfAlive() ?? figures;
      await Promise.race([exited, sleep(POLL_MS)]);
    }
    const seconds = (performance.now() - started) / 1_000;
    if ((await exited) !== 0) throw new Error(`bootstrap failed: ${program.stderr}`);
    await expectSameKeys(source.endpoints[0] ?? '', destination.endpoints[0] ?? '');
    return { rate_per_s: keys / seconds, whole_s: seconds, ...figures };
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

/**
 * Times the steps from the snapshot file to a serving standby: writing its database, restoring the
 * members from it, and starting them.
 */
async function newStandby(
  { destination, members, build }: ScenarioOptions,
  source: EtcdCluster,
  keys: number,
  file: string,
): Promise<Figures> {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-bench-state-'));
  const started = performance.now();
  try {
    const { standby, seconds: file_s } = await startRestoredStandby(
      { programs: destination, size: members, flags: [LARGE_QUOTA] },
      [`--snapshot=${file}`, `--data-dir=${dir}`, `--source-endpoints=${source.endpoints[0]}`],
      {},
      build,
    );
    await using _ = standby;
    const seconds = (performance.now() - started) / 1_000;
    const destination_cpu_s = pidsOf(standby).reduce((sum, pid) => sum + cpuSeconds(pid), 0);
    await expectSameKeys(source.endpoints[0] ?? '', standby.endpoints[0] ?? '');
    return { rate_per_s: keys / seconds, whole_s: seconds, file_s, destination_cpu_s };
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

/**
 * A reference point: `snapshot restore` only copies the file and writes a WAL, and no member serves
 * the data yet.
 */
async function restore(
  { source }: ScenarioOptions,
  keys: number,
  file: string,
  dir: string,
): Promise<Figures> {
  const started = performance.now();
  const command = source.etcdutl ?? source.etcdctl;
  const child = spawn(command, ['snapshot', 'restore', file, `--data-dir=${dir}`], {
    stdio: 'ignore',
    env: { PATH: process.env.PATH, ETCDCTL_API: '3' },
  });
  const [code] = (await once(child, 'close')) as [number];
  if (code !== 0) throw new Error(`snapshot restore exited with ${code}`);
  const seconds = (performance.now() - started) / 1_000;
  rmSync(dir, { recursive: true, force: true });
  return { rate_per_s: keys / seconds, whole_s: seconds };
}
