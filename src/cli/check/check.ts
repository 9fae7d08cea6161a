import type { Command } from 'commander';
import { type ArchiveResult, describeReport, worstOf } from '../../archive/check/report.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { limitHeapGrowth } from '../../base/util/heap.ts';
import { WAIT_SECONDS } from '../../check/check.ts';
import { planRepair } from '../../check/repair-plan.ts';
import { type CheckReport, resultOf } from '../../check/report.ts';
import { scopeOf } from '../../check/scope.ts';
import { contextOf } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import type { SnapshotMeta } from '../../storage/snapshot/snapshot-file.ts';
import { fetchStatus } from '../inspect/status.ts';
import { commandIn, modeOf } from '../modes.ts';
import { defaultWorkDir, withBackup } from '../options/backup.ts';
import { addOptions, parseClusterId, parseCount } from '../options/command-options.ts';
import { loadKeyConfig } from '../options/load-config.ts';
import { openService } from '../pair/own-service.ts';
import { ActiveInstance } from '../service/active-instance.ts';
import { addChangingAction, printChange, type Reported } from '../terminal/change.ts';
import { interruptSignal, preferPlainLog, stderrLogger } from '../terminal/command-io.ts';
import { print } from '../terminal/print.ts';
import { checkEachMember } from './each-member.ts';
import {
  type CheckFlags,
  checkOptionsFromFlags,
  includesArchive,
  parsePercent,
  standaloneFlag,
  validateCheckFlags,
} from './flags.ts';
import { readLogins } from './logins.ts';
import { applyRepair, hasRepaired, requireRepairAccess } from './repair.ts';
import { type CheckOutcome, checkObject, checkText, EXIT_CODES } from './report.ts';
import { CheckResumeFile } from './resume-file.ts';
import { type CommonCheckOptions, checkSource } from './run.ts';
import { ShownPlan } from './shown-plan.ts';
import { primaryOfSnapshot } from './snapshot-origin.ts';
import { tellService } from './tell-service.ts';

/**
 * The most differences that --repair fixes in one run. Beyond that, a new bootstrap is the better
 * fix.
 */
const MAX_REPAIRED = 100_000;

const EXAMPLES = `
Examples:
  etcd-syncer check --source-endpoints=10.0.0.1:2379 --dest-endpoints=10.1.0.1:2379
  etcd-syncer check --config=/etc/etcd-syncer/config.yaml --sample=5 --max-rate=20000 --json
  etcd-syncer check --config=/etc/etcd-syncer/config.yaml --only-prefix=/registry/secrets/ --no-auth
  etcd-syncer check --config=/etc/etcd-syncer/config.yaml --repair         # show the repair plan
  etcd-syncer check --config=/etc/etcd-syncer/config.yaml --repair --yes   # apply it
  etcd-syncer check --source-endpoints=10.0.0.1:2379 --archive=s3://backups/prod --archive-identity=key.txt --json

With --data-dir or --config, or with no flag beside the service, it uses the service's key filter. The standby
is compared with the primary as of the last checkpoint, so a clean result says nothing about lag. With --mode=replica both
sides are compared at the same revision, and --repair and --snapshot do not apply.

With --archive, it restores the newest moment to a temporary file, compares that with the primary, and checks the stored
objects. Without --archive-identity, it restores from the local history instead. Flags that select, limit or repair
keys apply only to a standby, and skip the check of the archive.

Exit code 0: no differences, or none after the repair; 1: differences or damage found; 3: the check was inconclusive,
replication has stopped, or the archive is stale.`;

export function checkCommand(parent: Command): void {
  const command = addOptions(parent.command('check'), 'check')
    .option('--only-prefix <prefix>', "compare only the primary's keys under this prefix", '')
    .option('--keys-only', 'compare key names and their leases, but not values')
    .option(
      '--sample <percent>',
      'compare only this percentage of the values and TTLs',
      parsePercent,
      100,
    )
    .option('--seed <n>', 'seed for --sample; the same seed selects the same keys', parseCount, 1)
    .option(
      '--max-rate <n>',
      'maximum keys per second to read from each side; 0 = no limit',
      parseCount,
      0,
    )
    .option(
      '--max-load <percent>',
      'maximum percentage of time spent reading each side; slower responses mean longer pauses',
      parsePercent,
      100,
    )
    .option(
      '--max-lag <seconds>',
      'pause while replication lags by more than this; 0 = never pause',
      parseCount,
      0,
    )
    .option('--logins <file>', 'test each `user:password` line of this file on both sides')
    .option(
      '--resume <file>',
      'save progress to this file, and resume from it after an interruption',
    )
    .option('--limit <n>', 'maximum number of differences to list; all are counted', parseCount, 20)
    .option(
      '--wait <seconds>',
      'how long to wait for a usable pair of revisions, for changes in flight, and for a late slice of the archive',
      parseCount,
      WAIT_SECONDS,
    )
    .addOption(
      standaloneFlag(
        '--no-leases',
        'noLeases',
        'skip leases; the lease ID of each key is still compared',
      ),
    )
    .addOption(standaloneFlag('--no-auth', 'noAuth', 'skip users and roles, as --auth=skip does'))
    .option('--repair', 'show a plan for repairing the differences')
    .option(
      '--yes',
      'with --repair: apply the plan that was shown last, or else a new one, through the running etcd-syncer, then check again; with --mode=replica: compare hashes instead of reading the keys, which is faster but pauses writes at one member of the primary, a follower if possible',
    )
    .option(
      '--snapshot <file>',
      'compare with this snapshot of the primary instead of the running primary',
    )
    .option(
      '--cluster-id <hex>',
      "with --snapshot: the primary's cluster ID, if neither the data directory nor the primary can give it",
      parseClusterId,
    )
    .addHelpText('after', EXAMPLES);
  addChangingAction(command, async (options: Record<string, unknown> & CheckFlags) => {
    limitHeapGrowth();
    preferPlainLog(options);
    const config = await loadKeyConfig(options);
    return await checkAll(config, options);
  });
}

/** Checks the archive and the standby, whichever are configured. The worse result sets the exit code. */
async function checkAll(config: Config, flags: CheckFlags): Promise<Reported> {
  const archive = includesArchive(config, flags)
    ? await (await import('./archive.ts')).checkArchiveOf(config, flags)
    : undefined;
  if (archive && flags.json !== true) print(process.stdout, describeReport(archive.report));
  const resultWith = (ofStandby: ArchiveResult) => ({
    result: worstOf([archive?.report.result ?? 'equal', ofStandby]),
    archive: archive?.report,
  });
  const keepArchive = (cause: unknown): never => {
    if (archive === undefined) throw cause;
    const { code, message, details } = toSyncerError(cause);
    throw new SyncerError(code, message, details, { cause, result: resultWith('unknown') });
  };
  const standby =
    archive?.hasStandby === false ? undefined : await check(config, flags).catch(keepArchive);
  const found = resultWith(standby ? resultOf(standby.report) : 'equal');
  process.exitCode = EXIT_CODES[found.result];
  const changed = hasRepaired(standby?.repair?.done);
  const result = { ...(standby && checkObject(standby, flags.limit)), ...found, changed };
  return printChange(flags, result, () => {
    if (standby === undefined) return undefined;
    const text = checkText(standby.report, flags.limit, standby.repair);
    // Only a repair has to say that it has changed nothing.
    if (flags.repair === true) return text;
    return void print(process.stdout, archive ? `\nStandby:\n${text}` : text);
  });
}

type Comparison = Omit<CheckOutcome, 'input'>;

async function check(config: Config, flags: CheckFlags): Promise<CheckOutcome> {
  const options = checkOptionsFromFlags(config, flags);
  validateCheckFlags(config, flags, scopeOf(options.filter, options.onlyPrefix).source.length > 0);
  const logger = stderrLogger(config);
  const signal = interruptSignal('interrupted before the comparison was complete');
  using access = await modeOf(config).openStandby(contextOf(config, logger));
  try {
    const align = await modeOf(config).loadAlignment?.();
    const common = {
      ...options,
      destination: access.client.bulk,
      ...(align && { align }),
      limit: flags.repair === true ? MAX_REPAIRED : flags.limit,
      logger,
      signal,
    };
    if (flags.repair === true) await commandIn(config, 'check --repair')(config, access.client);
    const { snapshot } = flags;
    const comparison =
      snapshot === undefined
        ? await checkAndRepair(config, flags, common)
        : await checkSnapshot(snapshot, config, flags, common);
    return { ...comparison, input: { standby: common.destination.endpoint, snapshot } };
  } catch (error) {
    // An aborted timer throws its own error; report the signal's reason instead.
    signal.throwIfAborted();
    throw error;
  }
}

async function checkSnapshot(
  given: string,
  config: Config,
  flags: CheckFlags,
  common: CommonCheckOptions,
): Promise<Comparison> {
  const identify = (meta: SnapshotMeta): Promise<bigint> =>
    primaryOfSnapshot(contextOf(config, common.logger), meta, flags.clusterId);
  const options = { identify, dataDir: config.dataDir.path, signal: common.signal };
  const { withSnapshot } = commandIn(config, 'check --snapshot');
  return await withBackup(given, { workDir: await defaultWorkDir(config) }, ({ path }) =>
    withSnapshot(path, options, async compareSnapshot => {
      const compare = (destination: EtcdClient): Promise<CheckReport> =>
        compareSnapshot({ ...common, destination });
      return { report: await checkEachMember({ config, flags, common, compare }) };
    }),
  );
}

/**
 * Compares, repairs if requested, and compares again. The last comparison determines the result.
 */
async function checkAndRepair(
  config: Config,
  flags: CheckFlags,
  common: CommonCheckOptions,
): Promise<Comparison> {
  using running = new ActiveInstance(await openService(config, common.logger), common.logger);
  // Fail now rather than after reading both clusters.
  if (flags.repair === true && flags.yes === true) await requireRepairAccess(running);
  const logins = flags.logins === undefined ? [] : await readLogins(flags.logins);
  const resumeFile =
    flags.resume === undefined ? undefined : new CheckResumeFile(flags.resume, config, flags);
  const inputs = { config, flags, running, logins };
  const found = await checkSource({ ...inputs, resumeFile }, common);
  if (config.source === 'raft') await warnOfHistoryProblem(running, found.clusterId, common.logger);
  await tellService(running, found, flags, common.logger);
  if (flags.repair !== true) return { report: found };
  const plan = planRepair(found.first);
  const shown = new ShownPlan(config.dataDir, found.clusterId, process.env);
  if (flags.yes !== true) {
    await shown.store(plan, common.logger);
    return { report: found, repair: { found, plan, postponed: [], done: undefined } };
  }
  const selected = new Set(await shown.select(plan));
  const postponed = plan.filter(step => !selected.has(step));
  const outcome = { found, plan: [...selected], postponed, done: undefined };
  const done =
    selected.size === 0
      ? undefined
      : await applyRepair(running, found.clusterId, outcome.plan, common);
  const report = done ? await checkSource({ ...inputs, resumeFile: undefined }, common) : found;
  if (done) await tellService(running, report, flags, common.logger);
  // The output is about to show the postponed steps.
  await (postponed.length > 0 ? shown.store(postponed, common.logger) : shown.remove());
  return { report, repair: { ...outcome, done } };
}

/** `check` reads no history, but its clean result must not hide what the service knows about it. */
async function warnOfHistoryProblem(
  running: RunningSyncer,
  sourceId: bigint,
  logger: Logger,
): Promise<void> {
  try {
    const { history, source } = await fetchStatus(running);
    if (history?.problem !== undefined && source.cluster_id === sourceId.toString(16))
      logger.warn(`the history is incomplete: ${history.problem}`);
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    logger.debug({ reason: error.message }, 'could not ask the service about its history');
  }
}
