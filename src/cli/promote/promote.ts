import { type Command, Option } from 'commander';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, systemCode } from '../../base/errors/errors.ts';
import { resolver } from '../../base/net/lookup.ts';
import { RETURNED } from '../../clusters/primary/record.ts';
import { appliesIn } from '../../config/applicability.ts';
import { type Context, contextOf } from '../../config/context.ts';
import { configuredHosts } from '../../config/hosts.ts';
import type { LoadedConfig } from '../../config/load.ts';
import { configuredSide } from '../../config/load.ts';
import { FENCE_TIMEOUT_SECONDS } from '../../config/options/promotion.ts';
import type { Config } from '../../config/options.ts';
import {
  backgroundFlags,
  failoverWith,
  isFence,
  type PromotionOptions,
  withBackgroundLimit,
} from '../../promotion/options.ts';
import { type PromotionRequest, type PromotionStatus, withFlags } from '../../promotion/types.ts';
import { socketUrl } from '../../server/admin-client.ts';
import { hasReturned } from '../../server/status/situation.ts';
import { isReversedIn, type Status } from '../../server/status/status.ts';
import { adviseAfterUpgrade } from '../../status/member-list.ts';
import { forgetLastError } from '../../storage/data-dir/last-error.ts';
import { inCurrentDirection, modeOf } from '../modes.ts';
import { addOptions, parseClusterId, settingsOf } from '../options/command-options.ts';
import { refuseKitFile } from '../options/kit-file.ts';
import { currentConfigOf } from '../options/load-config.ts';
import { readSeenRevision } from '../pair/find/gateways.ts';
import { givenOptions, openTarget, verifyTarget } from '../service/target.ts';
import { addChangingAction, printChange, type Reported, UNCHANGED } from '../terminal/change.ts';
import {
  hasPlainLog,
  interruptSignal,
  preferPlainLog,
  stderrLogger,
} from '../terminal/command-io.ts';
import { addVerbose } from '../terminal/verbose.ts';
import { type FenceCommand, fenceAndPromote, type PromotionMethod } from './fence.ts';
import { watcherOption } from './frozen-watchers.ts';
import {
  confirmPlanned,
  probePrimary,
  showsServingPrimary,
  type WaitOptions,
  waitIfServing,
} from './last-chance.ts';
import { findLayers, type Layer, optionsInEffect, optionsInFlags, type Target } from './options.ts';
import { PromotionPrinter } from './promotion-printer.ts';
import { rehearse } from './rehearsal.ts';
import { promotionText, standbyOnlyText } from './report.ts';
import { ReportPrinter } from './report-printer.ts';
import { throughService } from './service.ts';
import type { StandbyOnlyFlags } from './standby-only.ts';
import { storedFence } from './stored-fence.ts';
import type { UndoFlags } from './undo.ts';

/*
 * The `promote` command, which ends replication and opens the destination to clients.
 * Normally it asks the running etcd-syncer to promote, and polls /status. If none is running, it
 * starts one in this process from the data directory (mirror mode only).
 */

const EXIT_NOT_READY = 3;
/** The flags that a confirmation excludes. */
const OPERATIONS = ['undo', 'standbyOnly', 'check', 'bumpRevision'];

const EXAMPLES = `
Examples:
  etcd-syncer promote --dry-run --config=/etc/etcd-syncer/config.yaml        # check readiness and possible data loss
  etcd-syncer promote --config=/etc/etcd-syncer/config.yaml                  # planned: primary up, its clients stopped
  etcd-syncer promote --accept-loss --config=/etc/etcd-syncer/config.yaml    # failover: primary down
  etcd-syncer promote --accept-loss --standby-only --dest-endpoints=10.1.0.1:2379    # etcd-syncer is lost too
  etcd-syncer promote --accept-loss --standby-only --mode=replica --standby-peers=http://10.1.0.1:2380

Contacts the running etcd-syncer through the admin socket in --data-dir, or at --http-url with a token or
certificate. In mirror mode, if none is running, this command promotes directly from --data-dir. In replica
mode, \`etcd-syncer switchover\` swaps the roles of two healthy clusters instead, and replication continues.

Options such as --lease-grace and --fence-command can be stored in the configuration. A flag overrides them.

Ctrl-C cancels the promotion until it is recorded at the standby. If it is interrupted after
that, run the same command again to finish it.

Exit code 0: promoted, or ready in a dry run; 3: failed or not ready, with the reason in the output.`;

interface PromoteFlags extends StandbyOnlyFlags, UndoFlags {
  /** Set by `rehearse`. */
  readonly rehearsal?: boolean;
  readonly undo?: boolean;
  readonly confirmPrimary?: bigint;
  readonly standbyOnly?: boolean;
  readonly fenceCommand?: string;
  readonly destFenceCommand?: string;
  readonly fenceTimeout?: string;
  readonly acceptLoss?: boolean;
  readonly check?: boolean;
}

export function promoteCommand(parent: Command): void {
  const command = addVerbose(
    addOptions(parent.command('promote'), 'promote'),
    "each step, the learner's removal, why clients need a restart, and advice on locks and proxies",
  )
    .option(
      '--dry-run',
      'report whether a promotion is possible and what would be lost, without changing anything',
    )
    .option(
      '--accept-loss',
      'promote even if the primary is unreachable or still receiving writes; its last writes may be lost',
    )
    .addOption(
      new Option(
        '--undo',
        "take back a promotion or a rehearsal: save and discard the standby's own writes, and catch up",
      ).conflicts(['acceptLoss', 'standbyOnly', 'check', 'bumpRevision']),
    )
    .addOption(
      new Option(
        '--confirm-primary <hex>',
        'only record that this cluster is the primary, and that clients may switch to it; an old primary needs --accept-loss',
      )
        .argParser(parseClusterId)
        .conflicts(OPERATIONS),
    )
    .option(
      '--yes',
      'do not ask before --undo or a planned promotion after which gateways would hold their clients, and do not wait before a failover from a primary that is serving',
    )
    .addOption(
      new Option(
        '--standby-only',
        'fail over from any host when etcd-syncer and its data are lost; needs --accept-loss',
      ).conflicts(['check', 'leasesInBackground']),
    )
    .option(
      '--cluster-id <hex>',
      "with --standby-only: the primary's cluster ID, if the standby follows several clusters or has no readable record of one. With --undo, or a failover during a rehearsal: the standby's, to confirm. With --confirm-primary: the other cluster's, if it is unknown",
      parseClusterId,
    )
    .option(
      '--accept-incomplete',
      "with --standby-only: promote a rehearsal's data or, in mirror mode, a partial copy",
    )
    .addOption(watcherOption())
    .option('--check', 'compare the standby with the primary before ending replication')
    .addHelpText('after', EXAMPLES);
  addChangingAction(command, runPromote);
}

export async function runPromote(options: PromoteFlags): Promise<Reported> {
  validateFlags(options);
  if (!options.standbyOnly) refuseKitFile(options.config);
  preferPlainLog(options);
  if (options.confirmPrimary !== undefined) {
    const { confirm } = await import('./confirm-primary.ts');
    return await confirm(await currentConfigOf(options), options.confirmPrimary, options);
  }
  if (options.undo) return await (await import('./undo.ts')).runUndo(options);
  const { standbyOnly } = options;
  const report = new ReportPrinter(process.stdout);
  const {
    status,
    url,
    isRepeated = status.promoted_before === true,
  } = await promote(options, report);
  const isReady = status.ready && status.error === undefined;
  if (isReady && !options.dryRun) {
    const { config } = settingsOf(options);
    await forgetLastError(config.dataDir, stderrLogger(config));
  }
  if (!isReady) process.exitCode = EXIT_NOT_READY;
  const hasPromoted = status.promoted_at !== undefined && status.step !== 'refused' && !isRepeated;
  // An interrupted promotion may have been recorded, and a fence outlasts a refusal.
  const mayHaveChanged = hasPromoted || report.hasFenced || status.error?.code === 'INTERRUPTED';
  const changed = !options.dryRun && mayHaveChanged;
  return printChange(options, { changed, url, standby_only: standbyOnly, ...status }, () => {
    const shown = report.forText(status);
    const lines = standbyOnly ? standbyOnlyText(shown) : promotionText(shown, url);
    return void report.printFinal(status, isRepeated && !changed ? [...lines, UNCHANGED] : lines);
  });
}

function validateFlags(flags: PromoteFlags): void {
  const { standbyOnly, clusterId, acceptIncomplete } = flags;
  const takesId = flags.undo || flags.acceptLoss || flags.confirmPrimary !== undefined;
  if (!standbyOnly && ((clusterId !== undefined && !takesId) || acceptIncomplete))
    throw new SyncerError(
      'CONFIG_INVALID',
      flags.rehearsal && !acceptIncomplete
        ? '--cluster-id does not apply to the start of a rehearsal'
        : '--cluster-id and --accept-incomplete need --standby-only',
    );
}

async function promote(
  flags: PromoteFlags,
  report: ReportPrinter,
): Promise<{
  readonly status: PromotionStatus;
  readonly url?: string;
  readonly isRepeated?: boolean;
}> {
  const loaded = settingsOf(flags);
  const { config } = loaded;
  const given = givenOptions(flags);
  // Each name may have to wait for a lost name server, so all of them start now.
  await resolver.refresh(configuredHosts(config));
  const logger = stderrLogger(config);
  const context = contextOf(config, logger);
  const signal = interruptSignal('the command was interrupted');
  const seen = flags.acceptLoss ? await readSeenRevision(context) : undefined;
  const newPrinter = (): PromotionPrinter =>
    new PromotionPrinter(process.stderr, hasPlainLog(config) ? { report } : { logger });
  const prepare = (target: Target, adjust = (options: PromotionOptions) => options) => {
    report.isMigration = target.source === 'zookeeper';
    const layers = findLayers(loaded, target, logger);
    const options = adjust(optionsInEffect(loaded, layers, target));
    const request = { ...requestOf(flags, options, loaded), seen };
    const programFor = chooseFence(flags, layers, target);
    const timeoutSeconds = options.fence_timeout ?? FENCE_TIMEOUT_SECONDS;
    const onFenced = (flag: string): void => report.noteFlag(flag);
    const fence = programFor && { programFor, timeoutSeconds, logger, signal, onFenced };
    const run = async (
      method: PromotionMethod,
      isPrimaryServing: WaitOptions['isPrimaryServing'],
    ): Promise<PromotionStatus> => {
      if (flags.rehearsal)
        return await rehearse(method, request, flags, report, fence !== undefined);
      if (method.mayCloseRecord) await confirmPlanned(method, request, flags);
      await waitIfServing(method, request, flags, { ...target, isPrimaryServing, signal });
      return await fenceAndPromote(method, request, fence);
    };
    return { options, run };
  };
  // The methods that work in this process are imported on demand, since they are slow to load.
  if (flags.standbyOnly) {
    const { fromStandby } = await import('./standby-only.ts');
    const isNamed = (flags.standbyPeers ?? flags.destEndpoints) !== undefined;
    const current = contextOf(await modeOf(context.config).findStandby(context, isNamed), logger);
    const { run } = prepare({
      ...offlineTarget(current.config),
      ...(isNamed && { isReversed: undefined }),
    });
    const method = fromStandby(current, flags, newPrinter, signal);
    return { status: await run(method, () => probePrimary(current)) };
  }
  using running = await openTarget(config, given, logger);
  try {
    const service = await verifyTarget(running, config, given, logger);
    refuseAfterReturn(service);
    const earlier = flags.rehearsal && !flags.dryRun ? begunRehearsal(service) : undefined;
    if (earlier !== undefined) return { status: earlier, url: running.url, isRepeated: true };
    const { source, destination } = service.member_lists ?? {};
    report.upgradeAdvice = adviseAfterUpgrade(source?.versions, destination?.versions);
    const isAtSocket = running.url === socketUrl(config.dataDir);
    const target = { ...targetOf(service), isAtSocket };
    const adjust = appliesIn('leaseLimit', target) ? withBackgroundLimit : undefined;
    const { options, run } = prepare(target, adjust);
    const method = throughService({ running, service, options, newPrinter, signal });
    const status = await run(method, () => showsServingPrimary(service));
    return { status: withFlags(status, backgroundFlags(options)), url: running.url };
  } catch (error) {
    // The process may exit before it gets the request, often because of the same disaster. A rehearsal
    // cannot do without it, because only a service keeps receiving the source's writes.
    if (!isNotListening(error) || flags.rehearsal) throw error;
    if (modeOf(config).promotion.loadService !== undefined)
      logger.info(
        { url: running.url },
        'promoting from --data-dir, because no etcd-syncer is running at this address',
      );
    const { fromDataDir } = await import('./data-dir.ts');
    const { run } = prepare(await stoppedTarget(context));
    const method = await fromDataDir(context, newPrinter, signal);
    const probe = async () =>
      probePrimary({ ...context, config: await inCurrentDirection(context) });
    return { status: await run(method, probe) };
  }
}

function begunRehearsal({ phase, promotion }: Status): PromotionStatus | undefined {
  const hasBegun = phase === 'rehearsing' && promotion?.rehearsal && promotion.step === 'done';
  return hasBegun && promotion.error === undefined ? promotion : undefined;
}

/** A repeated command would otherwise tell clients to switch, while the gateways stay. */
function refuseAfterReturn(service: Status): void {
  if (!hasReturned(service)) return;
  const id = service.member_lists?.destination.cluster_id ?? service.destination.cluster_id;
  const text = `the standby was promoted, but ${RETURNED}. To make the promoted cluster the primary after all, run \`etcd-syncer promote --confirm-primary=${id ?? 'CLUSTER_ID'} --accept-loss\``;
  throw new SyncerError('DEST_PROMOTED', text);
}

function targetOf(status: Status): Target {
  const ofService = status.promotion_options ?? {};
  return {
    mode: status.mode,
    source: status.source.kind ?? 'raft',
    isReversed: isReversedIn(status),
    ofService,
  };
}

/** @param current the configuration for the current direction */
function offlineTarget(current: Config): Target {
  const { source, mode } = current;
  return { source, mode, isReversed: configuredSide('source', current) === 'dest' };
}

/** A promotion can take the direction from the clusters, so a damaged record must not stop it. */
async function stoppedTarget(context: Context): Promise<Target> {
  try {
    return offlineTarget(await inCurrentDirection(context));
  } catch (error) {
    context.logger.warn({ reason: errorText(error) }, 'could not read the stored direction');
    return { ...offlineTarget(context.config), isReversed: undefined };
  }
}

/** The flag names the program for whichever cluster is the source now. */
function chooseFence(
  { fenceCommand, destFenceCommand, fenceTimeout }: PromoteFlags,
  layers: readonly Layer[],
  target: Target,
): FenceCommand['programFor'] | undefined {
  if (destFenceCommand !== undefined) {
    const text =
      "--dest-fence-command is the service's option: name the current primary's program with --fence-command";
    throw new SyncerError('CONFIG_INVALID', text);
  }
  if (fenceCommand !== undefined) return isFence(fenceCommand) ? () => fenceCommand : undefined;
  const stored = storedFence(layers, target);
  if (stored === undefined && fenceTimeout !== undefined)
    throw new SyncerError('CONFIG_INVALID', '--fence-timeout needs --fence-command');
  return stored;
}

function requestOf(
  flags: PromoteFlags,
  options: PromotionOptions,
  loaded: LoadedConfig,
): PromotionRequest {
  return {
    ...failoverWith(options),
    ...(optionsInFlags(loaded).skip_compaction && { forcesSkipCompaction: true }),
    dryRun: flags.dryRun === true,
    acceptLoss: flags.acceptLoss === true || flags.rehearsal === true,
    check: flags.check === true,
    ...(flags.clusterId !== undefined &&
      !flags.standbyOnly && { standbyId: flags.clusterId.toString(16) }),
    ...(flags.rehearsal && { rehearsal: true }),
  };
}

/**
 * Returns true if the connection was refused or the admin socket is gone. A hung or unreachable
 * process does not count.
 */
function isNotListening(error: unknown): boolean {
  const code: ErrorCode = 'STATUS_UNREACHABLE';
  if (!(error instanceof SyncerError) || error.code !== code) return false;
  const causes = error.cause instanceof AggregateError ? error.cause.errors : [error.cause];
  return causes.every(cause => ['ECONNREFUSED', 'ENOENT'].includes(systemCode(cause) ?? ''));
}
