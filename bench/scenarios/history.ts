import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { required } from '../../src/base/util/required.ts';
import { listTimelines } from '../../src/history/store/layout.ts';
import { sizeOf } from '../../src/history/store/retention.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { Program } from '../../test/kit/program.ts';
import { startSource } from '../clusters.ts';
import { type Contender, MIRROR_MODE, REPLICA_MODE } from '../contenders.ts';
import { HOUR_MS, measureLastHour } from '../last-hour.ts';
import { nowMs, sampleUntilExit } from '../measure.ts';
import { measureCatchUp } from '../measure-catch-up.ts';
import { benchKey, benchValue, forEachNumber, RawClient } from '../raw-client.ts';
import { type Replica, type SyncerReplica, untilReplicated } from '../replica.ts';
import { rounds, scaled, type Variant } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';
import { putsOnly } from '../workloads.ts';
import { BACKLOG } from './catch-up.ts';

const MIB = 1024 ** 2;
const PERIODS = 10;
const PERIOD_SECONDS = 10;
/** Under the steady load, each of these keys gets a value of 256 bytes every second. */
const STEADY_KEYS = 300;

export const history: Scenario = {
  name: 'history',
  what: 'The cost of --history-retention in a catch-up on single 128 B puts, a restore over such a backlog, the disk use over ten retention periods, and `history` for the last hour of a long retention.',
  compared: ['rate_per_s', 'entry_us', 'restore_entry_us', 'whole_s', 'syncer_cpu_s'],
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  const backlog = putsOnly(scaled(options, BACKLOG));
  const catchUps = [MIRROR_MODE, REPLICA_MODE].flatMap((mode): Variant[] => [
    { name: `catch-up, ${mode.name}, off`, measure: each => measureCatchUp(each, mode, backlog) },
    {
      name: `catch-up, ${mode.name}, on`,
      baselines: [`catch-up, ${mode.name}, off`],
      measure: each => measureCatchUp(each, withRetention(mode, '24h'), backlog),
    },
  ]);
  await rounds(options, [
    ...catchUps,
    { name: 'restore, 100k', measure: each => measureRestore(each, scaled(each, 100_000)) },
    {
      name: 'restore, 1M',
      baselines: ['restore, 100k'],
      measure: each => measureRestore(each, scaled(each, 1_000_000)),
    },
    { name: 'disk use', measure: measureDiskUse },
    ...(['local', 'archive'] as const).flatMap((input): Variant[] => [
      {
        name: `last hour, ${input}, 1 h`,
        isSyncer: true,
        measure: each => measureLastHour(each, input, HOUR_MS),
      },
      {
        name: `last hour, ${input}, 30 d`,
        isSyncer: true,
        baselines: [`last hour, ${input}, 1 h`],
        measure: each => measureLastHour(each, input, 30 * 24 * HOUR_MS),
      },
    ]),
  ]);
}

function withRetention(mode: typeof MIRROR_MODE, retention: string): Contender<SyncerReplica> {
  const args = [`--history-retention=${retention}`];
  return { ...mode, start: (options, source) => mode.start(options, source, {}, args) };
}

/** Times the whole `restore` command, over the entries that mirror mode has just caught up on. */
function measureRestore(options: ScenarioOptions, entries: number): Promise<Figures> {
  const restore = async ({ syncer }: Replica, catchUp: Figures): Promise<Figures> => {
    const { dataDir } = required(syncer, 'etcd-syncer');
    const files = [`--data-dir=${dataDir}`, `--out=${join(dataDir, 'restored.db')}`];
    const startedMs = nowMs();
    await using program = new Program(
      ['restore', '--revision=latest', '--json', ...files],
      {},
      options.build,
    );
    const used = await sampleUntilExit(program.pid);
    const restore_s = (nowMs() - startedMs) / 1_000;
    if ((await program.exited()) !== 0 || JSON.parse(program.stdout).keys < entries)
      throw new Error(`the restore is incomplete:\n${program.stdout}${program.stderr}`);
    return {
      restore_s,
      restore_entry_us: (1e6 * restore_s) / entries,
      restore_speed_ratio: Number(catchUp.whole_s) / restore_s,
      restore_anonymous_mb: used.anonymous_mb,
      restore_cpu_s: used.cpu_s,
    };
  };
  return measureCatchUp(options, withRetention(MIRROR_MODE, '24h'), putsOnly(entries), {}, restore);
}

/** Returns the history's largest size in each period, at a source that compacts every second. */
async function measureDiskUse(options: ScenarioOptions): Promise<Figures> {
  await using source = await startSource(options);
  await using replica = await withRetention(MIRROR_MODE, `${PERIOD_SECONDS}s`).start(
    options,
    source,
  );
  await untilReplicated(source, replica);
  using client = new RawClient(source);
  const root = new DataDir(replica.syncer.dataDir).timelines;
  const peaks: Record<string, number> = {};
  for (let second = 0; second < PERIODS * PERIOD_SECONDS; second += 1) {
    const put = (n: number): Promise<number> => client.put(benchKey(n), benchValue(second, 256));
    await Promise.all([forEachNumber(0, STEADY_KEYS, 16, put), sleep(1_000)]);
    await client.compact(await client.revision());
    const files = (await listTimelines(root)).flatMap(each => [
      ...each.bases,
      ...each.segments,
      ...each.times,
    ]);
    const name = `period_${1 + Math.floor(second / PERIOD_SECONDS)}_mb`;
    peaks[name] = Math.max(peaks[name] ?? 0, sizeOf(files) / MIB);
  }
  return peaks;
}
