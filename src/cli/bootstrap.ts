import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { SyncerError } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { contextOf } from '../config/context.ts';
import type { Config } from '../config/options.ts';
import { requireEndpoints, requireRunnable } from '../config/required.ts';
import { Bootstrap, type BootstrapReport } from '../mirror/bootstrap/bootstrap.ts';
import { MirrorMode } from '../mirror/mirror-mode.ts';
import { Server } from '../server/server.ts';
import { refuseExisting } from '../storage/snapshot/new-file.ts';
import { answer, sideLogger, stopOnSignal } from './answering.ts';
import { addOptions, parseClusterId, parseCount } from './command-options.ts';
import { loadKeyConfig, requireMirror } from './load-config.ts';
import { logPreflight } from './log-preflight.ts';
import { newStandby, type StandbyFlags } from './new-standby.ts';
import { parseMembers } from './next-commands.ts';
import { ProgressBar } from './progress-bar.ts';
import { sourceOf } from './sources.ts';

const POLL_MS = 100;

const EXAMPLES = `
Examples:
  etcdctl snapshot save backup.db
  etcd-syncer bootstrap --snapshot=backup.db --source-endpoints=10.0.0.1:2379 \\
    --dest-endpoints=10.1.0.1:2379 --data-dir=/var/lib/etcd-syncer --dry-run
  etcd-syncer bootstrap --from-source --source-endpoints=10.0.0.1:2379 \\
    --data-dir=/var/lib/etcd-syncer --standby-out=standby.db \\
    --initial-cluster=s1=https://10.1.0.1:2380,s2=https://10.1.0.2:2380,s3=https://10.1.0.3:2380
  etcd-syncer bootstrap --from-source --join --source-endpoints=10.0.0.1:2379 \\
    --dest-endpoints=10.1.0.1:2379 --data-dir=/var/lib/etcd-syncer

What breaks off is resumed when the same command is run again, without --snapshot-out if its file is
there by then. \`etcd-syncer run\` with the same data directory replicates from there.`;

interface BootstrapFlags extends StandbyFlags {
  readonly snapshot?: string;
  readonly fromSource?: boolean;
  readonly snapshotOut?: string;
  readonly clusterId?: bigint;
  readonly dryRun?: boolean;
  readonly json?: boolean;
}

export function bootstrapCommand(parent: Command): void {
  addOptions(parent.command('bootstrap'), 'bootstrap')
    .description('seed a destination from a snapshot, or make the database of a new one')
    .option(
      '--snapshot <file>',
      'file of `etcdctl snapshot save`, or the database of a stopped member',
    )
    .option(
      '--from-source',
      'take the seat and what the leader sends: its snapshot, or its log; with --standby-out: save a snapshot',
    )
    .option(
      '--snapshot-out <file>',
      "with --from-source: keep the leader's snapshot, if it sends one, as a backup file",
    )
    .option('--cluster-id <hex>', 'of the source, when it cannot be asked', parseClusterId)
    .option(
      '--dry-run',
      'with --snapshot: say what would change, and write nothing at the destination',
    )
    .option(
      '--standby-out <file>',
      'write a database of which `etcdutl snapshot restore` makes a new standby',
    )
    .option(
      '--initial-cluster <members>',
      'with --standby-out: name=peer-URL of each member of the standby, for the commands that come next',
      parseMembers,
    )
    .option(
      '--standby-revision <n>',
      "with --standby-out: what the standby begins with, above all revisions that the source will ever give (default: 10^12 above the source's, rounded up)",
      parseCount,
    )
    .option('--json', 'print the result as a JSON object')
    .addHelpText('after', EXAMPLES)
    .action(async (options: Record<string, unknown> & BootstrapFlags) => {
      const config = await loadKeyConfig(options);
      requireMirror('bootstrap', config);
      checkFlags(options);
      if (options.standbyOut === undefined) requireEndpoints('dest', config);
      else if (options.snapshot === undefined) requireEndpoints('source', config);
      const logger = sideLogger(config);
      if (options.standbyOut !== undefined) await newStandby(config, options, logger);
      else if (options.snapshot === undefined) await fromSource(config, options, logger);
      else await fromFile(config, options, options.snapshot, logger);
    });
}

function checkFlags(flags: BootstrapFlags): void {
  const fault = faultOf(flags);
  if (fault !== undefined) throw new SyncerError('CONFIG_INVALID', fault);
}

function faultOf(flags: BootstrapFlags): string | undefined {
  const { snapshot, fromSource, dryRun, snapshotOut, standbyOut } = flags;
  if ((snapshot === undefined) !== (fromSource === true)) {
    return 'give either --snapshot or --from-source';
  }
  if (dryRun === true && snapshot === undefined) return '--dry-run needs --snapshot';
  if (snapshotOut !== undefined && fromSource !== true) return '--snapshot-out needs --from-source';
  if (standbyOut === undefined) {
    const isForStandby = flags.initialCluster !== undefined || flags.standbyRevision !== undefined;
    return isForStandby ? '--initial-cluster and --standby-revision need --standby-out' : undefined;
  }
  if (snapshotOut !== undefined) return '--standby-out and --snapshot-out exclude each other';
  return dryRun === true ? '--standby-out and --dry-run exclude each other' : undefined;
}

async function fromFile(
  config: Config,
  flags: BootstrapFlags,
  snapshot: string,
  logger: Logger,
): Promise<void> {
  const bootstrap = new Bootstrap({
    config,
    environment: process.env,
    logger,
    snapshot,
    clusterId: flags.clusterId,
    meet: sourceOf(config).identify,
    dryRun: flags.dryRun === true,
  });
  stopOnSignal(() => bootstrap.stop());
  using _ = new ProgressBar(process.stderr, () => bootstrap.progress);
  const report = await bootstrap.run();
  // 64-bit numbers are strings.
  const clusterId = report.clusterId.toString(16);
  answer(flags, { ...report, clusterId }, () => reportText(report, flags));
}

/**
 * Takes the seat and replicates until the destination has caught up, whether the leader sends a snapshot or its log.
 */
async function fromSource(config: Config, flags: BootstrapFlags, logger: Logger): Promise<void> {
  await requireRunnable(config, process.env);
  // Refuse an existing file now: failing later would make the leader send its snapshot again and again.
  if (flags.snapshotOut !== undefined) await refuseExisting(flags.snapshotOut);
  const context = contextOf(config, logger);
  const replicator = new Server(context, run => new MirrorMode(run, sourceOf(config), flags));
  const ended = new AbortController();
  const preflight = logPreflight(context, ended.signal);
  stopOnSignal(() => replicator.stop());
  using _ = new ProgressBar(process.stderr, () => replicator.status().bootstrap);
  let reached: number | undefined;
  const timer = setInterval(() => {
    const { phase, positions } = replicator.status();
    if (phase !== 'replicating' || reached !== undefined) return;
    reached = positions.confirmed;
    replicator.stop();
  }, POLL_MS);
  try {
    await replicator.run();
  } finally {
    clearInterval(timer);
    ended.abort();
    await preflight;
  }
  if (reached === undefined)
    throw new SyncerError('INTERRUPTED', 'stopped before it had caught up');
  if (flags.snapshotOut !== undefined && !existsSync(flags.snapshotOut)) {
    logger.warn(`the leader sent its log and no snapshot: ${flags.snapshotOut} was not written`);
  }
  process.stdout.write(
    flags.json === true
      ? `${JSON.stringify({ index: reached })}\n`
      : `The destination stands at entry ${reached}.\n`,
  );
}

function reportText(report: BootstrapReport, { dryRun }: BootstrapFlags): string {
  const { clusterId, index, revision, preview, checkpoint, operations } = report;
  const from = `Snapshot: entry ${index}, revision ${revision}, cluster ${clusterId.toString(16)}.\n`;
  if (preview === undefined) {
    const stands = `${from}The destination stands at entry ${checkpoint}`;
    if (!report.comparisonDue) return `${stands}; ${operations} puts and deletes were made.\n`;
    return dryRun === true
      ? `${stands} and has to be compared with the source.\nThis snapshot is too old to tell what would change: a newer one does. Nothing was written.\n`
      : `${stands}; ${operations} puts and deletes were made.\nIt has still to be compared with the source: the next \`run\` does that, and may delete keys.\n`;
  }
  const { keys, puts, deletes, leaseGrants, authChanges } = preview;
  const auth =
    authChanges === undefined
      ? 'users and roles are left alone'
      : `${authChanges} changes of users and roles`;
  return `${from}Of ${keys} keys: ${puts} puts, ${deletes} deletes; ${leaseGrants} leases to grant; ${auth}. Nothing was written.\n`;
}
