import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { limitHeapGrowth } from '../../base/util/heap.ts';
import { printable } from '../../base/util/printable.ts';
import { formatCountOf } from '../../base/util/units.ts';
import type { Context } from '../../config/context.ts';
import { requireEndpoints, requireMirrorConfig } from '../../config/required.ts';
import type { BootstrapReport, NewStandbyReport } from '../../modes/commands.ts';
import { Server } from '../../server/server.ts';
import { requireCreatable } from '../../storage/snapshot/new-file.ts';
import { commandIn } from '../modes.ts';
import { BACKUP_HELP, defaultWorkDir, withBackup } from '../options/backup.ts';
import { addOptions, type Flags, parseClusterId, parseCount } from '../options/command-options.ts';
import { loadKeyConfig } from '../options/load-config.ts';
import { addChangingAction, printChange, type Reported } from '../terminal/change.ts';
import { commandContext, stopOnSignal } from '../terminal/command-io.ts';
import {
  parseMembers,
  restoreCommands,
  runCommandOf,
  type StandbyMember,
} from '../terminal/shell-commands.ts';
import { logPreflight } from './log-preflight.ts';

/*
 * The `bootstrap` command, which makes the initial copy ("seeds" the destination) in mirror mode
 * and then exits. It either writes a snapshot file to a running destination (--snapshot),
 * replicates until the destination has caught up (--from-source), or builds a database file from
 * which a new destination cluster is restored (--standby-out).
 */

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

To resume an interrupted bootstrap, run the same command again (omit --snapshot-out if that file already
exists). Afterwards, \`etcd-syncer run\` with the same data directory continues from where it finished.`;

interface BootstrapFlags extends Flags {
  readonly snapshot?: string;
  readonly clusterId?: bigint;
  readonly standbyOut?: string;
  readonly initialCluster?: readonly StandbyMember[];
  readonly standbyRevision?: number;
  readonly fromSource?: boolean;
  readonly snapshotOut?: string;
}

export function bootstrapCommand(parent: Command): void {
  const command = parent.command('bootstrap').allowExcessArguments();
  command.hook('preAction', () => {
    const text = 'bootstrap takes no argument: name a snapshot with --snapshot=FILE';
    if (command.args.length > 0) throw new SyncerError('CONFIG_INVALID', text);
  });
  addOptions(command, 'bootstrap')
    .option('--snapshot <file>', BACKUP_HELP)
    .option(
      '--from-source',
      'seed from the running primary, using the snapshot or log that its leader sends to the learner; with --standby-out, take a snapshot instead',
    )
    .option(
      '--snapshot-out <file>',
      "with --from-source: save the leader's snapshot, if it sends one, as a backup file",
    )
    .option(
      '--cluster-id <hex>',
      "the primary's cluster ID, if the primary is unreachable",
      parseClusterId,
    )
    .option('--dry-run', 'with --snapshot: show what would change without writing to the standby')
    .option(
      '--standby-out <file>',
      'write a database file from which `etcdutl snapshot restore` creates a new standby',
    )
    .option(
      '--initial-cluster <members>',
      'with --standby-out: name=peer-URL of each standby member, used in the restore commands that are printed',
      parseMembers,
    )
    .option(
      '--standby-revision <n>',
      "with --standby-out: the standby's initial revision, which must exceed any that the primary will ever reach (default: 10^12 above the primary's, rounded up)",
      parseCount,
    )
    .addHelpText('after', EXAMPLES);
  addChangingAction(command, async (options: BootstrapFlags) => {
    limitHeapGrowth();
    const config = await loadKeyConfig(options);
    commandIn(config, 'bootstrap');
    const conflict = findFlagConflict(options);
    if (conflict !== undefined) throw new SyncerError('CONFIG_INVALID', conflict);
    if (options.standbyOut === undefined) requireEndpoints('dest', config);
    else if (options.snapshot === undefined) requireEndpoints('source', config);
    const context = commandContext(config);
    const { snapshot, standbyOut } = options;
    if (snapshot === undefined)
      return await (standbyOut === undefined ? fromSource : buildNewStandby)(context, options);
    return await withBackup(snapshot, { workDir: await defaultWorkDir(config) }, ({ path }) =>
      standbyOut === undefined
        ? bootstrapFromFile(context, options, path)
        : buildNewStandby(context, { ...options, snapshot: path }),
    );
  });
}

function findFlagConflict(flags: BootstrapFlags): string | undefined {
  const { snapshot, fromSource, dryRun, snapshotOut, standbyOut } = flags;
  if ((snapshot === undefined) !== (fromSource === true)) {
    return 'specify exactly one of --snapshot and --from-source';
  }
  if (dryRun === true && snapshot === undefined) return '--dry-run needs --snapshot';
  if (snapshotOut !== undefined && fromSource !== true) return '--snapshot-out needs --from-source';
  if (standbyOut === undefined) {
    const isForStandby = flags.initialCluster !== undefined || flags.standbyRevision !== undefined;
    return isForStandby ? '--initial-cluster and --standby-revision need --standby-out' : undefined;
  }
  if (snapshotOut !== undefined) return '--standby-out cannot be combined with --snapshot-out';
  return dryRun === true ? '--standby-out cannot be combined with --dry-run' : undefined;
}

async function bootstrapFromFile(
  context: Context,
  flags: BootstrapFlags,
  snapshot: string,
): Promise<Reported> {
  const bootstrap = await commandIn(context.config, 'bootstrap').fromSnapshot({
    ...context,
    snapshot,
    clusterId: flags.clusterId,
    dryRun: flags.dryRun === true,
  });
  stopOnSignal(() => bootstrap.stop());
  const report = await bootstrap.run();
  // JSON cannot hold a 64-bit ID as a number.
  const clusterId = report.clusterId.toString(16);
  return printChange(flags, { ...report, clusterId }, () => reportText(report, flags));
}

/**
 * Replicates until the destination has caught up, then stops. The source's leader decides whether
 * to send a snapshot or its log.
 */
async function fromSource(context: Context, flags: BootstrapFlags): Promise<Reported> {
  const { config, logger } = context;
  await requireMirrorConfig(config, process.env);
  // Reject an existing file up front. Failing later would make the leader resend its snapshot over
  // and over.
  if (flags.snapshotOut !== undefined) await requireCreatable(flags.snapshotOut);
  const isNew = (await config.dataDir.identity.read()) === undefined;
  const server = new Server(
    context,
    await commandIn(config, 'bootstrap').loadService(flags.snapshotOut),
  );
  const stopPreflight = new AbortController();
  const preflight = logPreflight(context, stopPreflight.signal);
  stopOnSignal(() => server.stop());
  let caughtUpIndex: number | undefined;
  let changed = true;
  const timer = setInterval(() => {
    const { phase, positions, destination } = server.status();
    if (phase !== 'replicating' || caughtUpIndex !== undefined) return;
    caughtUpIndex = positions.confirmed;
    changed = isNew || destination.operations !== 0;
    server.stop();
  }, POLL_MS);
  try {
    await server.run();
  } finally {
    clearInterval(timer);
    stopPreflight.abort();
    await preflight;
  }
  if (caughtUpIndex === undefined)
    throw new SyncerError(
      'INTERRUPTED',
      'interrupted before the standby had caught up: run the same command again to resume',
    );
  if (flags.snapshotOut !== undefined && !existsSync(flags.snapshotOut)) {
    logger.warn(
      `the leader sent its log instead of a snapshot, so ${flags.snapshotOut} was not written`,
    );
  }
  return printChange(flags, { changed, index: caughtUpIndex }, () => [
    `The standby is at entry ${caughtUpIndex}.`,
  ]);
}

function reportText(report: BootstrapReport, { dryRun }: BootstrapFlags): string {
  const { clusterId, index, revision, preview, checkpoint, operations } = report;
  const from = `Snapshot: entry ${index}, revision ${revision}, cluster ${clusterId.toString(16)}.\n`;
  if (preview === undefined) {
    const position = `${from}The standby is at entry ${checkpoint}`;
    const writes = operations === 1 ? 'put or delete was' : 'puts and deletes were';
    const applied = `${position}; ${operations} ${writes} applied.\n`;
    if (!report.comparisonDue) return applied;
    return dryRun === true
      ? `${position} and must be compared with the primary.\nThis snapshot is too old to show what would change; use a newer one. Nothing was written.\n`
      : `${applied}It must still be compared with the primary. The next \`run\` does that, and may delete keys.\n`;
  }
  const { keys, puts, deletes, leaseGrants, authChanges } = preview;
  const auth =
    authChanges === undefined
      ? 'users and roles are skipped'
      : formatCountOf(authChanges, 'user and role change');
  const writes = `${formatCountOf(puts, 'put')}, ${formatCountOf(deletes, 'delete')}`;
  return `${from}Planned for ${formatCountOf(keys, 'key')}: ${writes}; ${formatCountOf(leaseGrants, 'lease')} to grant; ${auth}. Nothing was written.\n`;
}

/**
 * Implements `bootstrap --standby-out`. Builds a database file with the source's data, from which a
 * new destination cluster (the standby) is restored, and prints the commands that restore it and
 * start replication.
 */
async function buildNewStandby(context: Context, flags: BootstrapFlags): Promise<Reported> {
  const { snapshot, clusterId, standbyOut: out = '', standbyRevision: revision } = flags;
  const standby = await commandIn(context.config, 'bootstrap').buildStandby({
    ...context,
    snapshot,
    clusterId,
    out,
    revision,
  });
  stopOnSignal(() => standby.stop());
  const report = await standby.run();
  const restore = restoreCommands(out, flags.initialCluster);
  const run = runCommandOf(flags);
  const result = {
    changed: true,
    file: out,
    ...report,
    clusterId: report.clusterId.toString(16),
    commands: { restore, run },
  };
  return printChange(flags, result, () => formatInstructions(out, report, restore, run));
}

function formatInstructions(
  out: string,
  { index, sourceRevision, revision, isAuthOn, held }: NewStandbyReport,
  restore: readonly string[],
  run: string,
): string {
  const summary = [
    `${out} contains the primary's data at revision ${sourceRevision}, entry ${index}.`,
    `The standby starts at revision ${revision}${isAuthOn ? ', with auth enabled' : ''}.`,
    ...held.map(what => `Auth change not applied: ${printable(what)}`),
  ];
  return `${summary.join('\n')}

1. Copy the file to each standby member and restore it (on etcd 3.4, use \`ETCDCTL_API=3 etcdctl\` instead of \`etcdutl\`):

  ${restore.join('\n\n  ')}

2. Start etcd on each member with these names, URLs and directories. Before or after that, start etcd-syncer:

  ${run}
`;
}
