import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdCluster } from '../../test/kit/cluster.ts';
import { wholeLog } from '../../test/kit/log-flags.ts';
import { type Build, Program } from '../../test/kit/program.ts';
import { pidsOf, startSource } from '../clusters.ts';
import { type Contender, MIRROR_MODE, REPLICA_MODE, WATCH_SOURCE } from '../contenders.ts';
import { countRestoredLeases, grantLeases } from '../leased-keys.ts';
import { Meter, nowMs } from '../measure.ts';
import { fill } from '../measure-catch-up.ts';
import { PipelinedCalls } from '../pipelined-calls.ts';
import { benchValue, RawClient } from '../raw-client.ts';
import { newMarker, type SyncerReplica, untilReplicated, verify } from '../replica.ts';
import { rounds } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';
import { until } from '../until.ts';
import { putsOnly } from '../workloads.ts';

const SILENT_SECONDS = 15;
const MIN_SKIPPED_REVISIONS = 1_000;
/** A short burst's rate is averaged over a poll, so no more than this is required. */
const BUSY_SKIPPED_REVISIONS = 100_000;
const SWITCH_NOW = 'Switch clients to';

interface Failover {
  readonly name: string;
  readonly contender: Contender<SyncerReplica>;
  /** Leases with one key each, granted before replication starts. */
  readonly leases?: number;
  /** Puts at the source's maximum rate, just before it fails. */
  readonly puts?: number;
  /** A frozen source lets requests time out, as a lost site does. A killed one refuses them. */
  readonly isFrozen?: boolean;
}

const FAILOVERS: readonly Failover[] = [
  { name: 'replica mode, idle, killed', contender: REPLICA_MODE },
  { name: 'replica mode, busy, killed', contender: REPLICA_MODE, puts: 50_000 },
  { name: 'mirror mode, 100 leases, killed', contender: MIRROR_MODE, leases: 100 },
  { name: 'mirror mode, 10000 leases, killed', contender: MIRROR_MODE, leases: 10_000 },
  { name: 'replica mode, idle, frozen', contender: REPLICA_MODE, isFrozen: true },
  { name: 'mirror mode, 100 leases, frozen', contender: MIRROR_MODE, leases: 100, isFrozen: true },
  {
    name: 'watch source, 100 leases, frozen',
    contender: WATCH_SOURCE,
    leases: 100,
    isFrozen: true,
  },
];

export const failover: Scenario = {
  name: 'failover',
  what: `From the start of \`promote --accept-loss\` until clients can switch, after the source has been silent for ${SILENT_SECONDS} s.`,
  compared: ['switch_s'],
  run: options =>
    rounds(
      options,
      FAILOVERS.map(variant => ({
        name: variant.name,
        isSyncer: true,
        measure: withBuild => measureFailover(withBuild, variant),
      })),
    ),
};

async function measureFailover(
  options: ScenarioOptions,
  { contender, leases = 0, puts = 0, isFrozen = false }: Failover,
): Promise<Figures> {
  await using source = await startSource(options, wholeLog(options.source));
  using original = new RawClient(source, PipelinedCalls);
  await grantLeases(original, leases);
  await using replica = await contender.start(options, source);
  await untilReplicated(source, replica);
  const rate = await writeBurst(original, puts);
  await verify(source, replica);
  const lastRevision = await original.revision();

  await using _ = await silence(source, isFrozen);
  await sleep(SILENT_SECONDS * 1_000);
  // With the default limit, a busy machine would let a build save time by not raising the revision.
  const flags = contender === REPLICA_MODE ? [] : ['--bump-limit=60'];
  const figures = await timePromotion(replica, flags, options.build);

  using copy = new RawClient(replica.readUrl, PipelinedCalls);
  const skipped_revisions = (await copy.put(newMarker(), benchValue(0))) - lastRevision - 1;
  const unseen = Math.min(BUSY_SKIPPED_REVISIONS, rate * SILENT_SECONDS);
  const { warnings = [] } = (await replica.syncer.status()).promotion ?? {};
  const warning = warnings.map(({ text }) => text).join('; ');
  if (skipped_revisions < Math.max(MIN_SKIPPED_REVISIONS, unseen))
    throw new Error(`only ${skipped_revisions} revisions were skipped: ${warning}`);
  const restored_leases = await countRestoredLeases(copy, leases);
  if (restored_leases < leases && !warning.includes('a longer TTL'))
    throw new Error(`only ${restored_leases} TTLs were restored, without a warning`);
  return { ...figures, skipped_revisions, restored_leases };
}

/** Returns the rate that was reached, in puts per second. */
async function writeBurst(client: RawClient, puts: number): Promise<number> {
  const backlog = putsOnly(puts);
  const startedMs = nowMs();
  await fill(await backlog.workload(client), backlog);
  return (puts * 1_000) / (nowMs() - startedMs);
}

/** Freezes or kills all members. Disposal kills the frozen ones. */
async function silence({ members }: EtcdCluster, isFrozen: boolean): Promise<AsyncDisposable> {
  const kill = async (): Promise<void> => {
    await Promise.all(members.map(member => member.stop('SIGKILL')));
  };
  if (isFrozen) for (const member of members) member.signal('SIGSTOP');
  else await kill();
  return { [Symbol.asyncDispose]: kill };
}

async function timePromotion(
  replica: SyncerReplica,
  flags: readonly string[],
  build: Build,
): Promise<Figures> {
  const { dataDir } = replica.syncer;
  const args = [
    'promote',
    '--accept-loss',
    '--json',
    '--leases-in-background',
    `--data-dir=${dataDir}`,
  ];
  const meter = new Meter({ replica: replica.pid, destination: pidsOf(replica) });
  const startedMs = nowMs();
  await using command = new Program([...args, ...flags], {}, build);
  await until(async () => command.stderr.includes(SWITCH_NOW) || !command.isRunning);
  const figures = { switch_s: (nowMs() - startedMs) / 1_000, ...meter.read() };
  if ((await command.exited()) !== 0)
    throw new Error(`the promotion failed:\n${command.stdout}${command.stderr}`);
  return figures;
}
