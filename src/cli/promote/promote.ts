import { type Command, Option } from 'commander';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, systemCode } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { resolver } from '../../base/net/lookup.ts';
import { contextOf } from '../../config/context.ts';
import { configuredHosts } from '../../config/hosts.ts';
import type { Config } from '../../config/options.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import { requireOwnOutcome } from '../../server/promotion/outcome.ts';
import {
  CANCEL_PROMOTION_PATH,
  PROMOTE_PATH,
  promotionBody,
} from '../../server/promotion/routes.ts';
import {
  BUMP_LIMIT_SECONDS,
  defaultBumpLimit,
  describeStep,
  EXPLICIT_BUMP_LIMIT_SECONDS,
  hasEnded,
  LEASE_LIMIT_SECONDS,
  type PromotionRequest,
  type PromotionStatus,
} from '../../server/promotion/types.ts';
import { addOptions, configOf, parseClusterId, parseCount } from '../options/command-options.ts';
import { currentConfigOf } from '../options/current-config.ts';
import { follow, type Polling } from '../service/follow.ts';
import { isMirror, readService } from '../service/running-service.ts';
import { givenOptions, openTarget, verifyTarget } from '../service/target.ts';
import { interruptSignal, printResult, stderrLogger } from '../terminal/command-io.ts';
import { FENCE_TIMEOUT_SECONDS, fenceAndPromote, type PromotionMethod } from './fence.ts';
import { PromotionPrinter } from './promotion-printer.ts';
import { rehearse } from './rehearsal.ts';
import { promotionText, standbyOnlyText, statusToReport } from './report.ts';
import type { StandbyOnlyFlags } from './standby-only.ts';

/*
 * The `promote` command, which ends replication and opens the destination to clients.
 * Normally it asks the running etcd-syncer to promote, and polls /status. If none is running, it
 * starts one in this process from the data directory (mirror mode only).
 *
 * The last step, "settling leases", runs after clients can switch: it revokes the leases that no
 * client renews within their original TTL. In /status, `ha.writer` is the active instance and the
 * role 'standby' is a passive one.
 */

/** Short, because clients are switched only when this command says so. */
const POLL_MS = 50;
/**
 * How long the etcd-syncer that is promoting may stay unresponsive. The promotion continues
 * meanwhile, and may be past the point of no return.
 */
const RESPONSE_TIMEOUT_MS = 30_000;
const POLLING: Polling = {
  intervalMs: POLL_MS,
  maxIntervalMs: 250,
  maxOutageMs: RESPONSE_TIMEOUT_MS,
  outageText: reason =>
    `etcd-syncer stopped responding during the promotion (${reason}): run the same command again to finish it`,
};
const EXIT_NOT_READY = 3;
/** The flags that a confirmation excludes. */
const OPERATIONS = [
  'dryRun',
  'rehearsal',
  'undo',
  'acceptLoss',
  'standbyOnly',
  'check',
  'bumpRevision',
];
const STATUS_HINT =
  'run `etcd-syncer status` to see its state, or repeat this command to follow it';

const EXAMPLES = `
Examples:
  etcd-syncer promote --dry-run --config=/etc/etcd-syncer/config.yaml        # check readiness and possible data loss
  etcd-syncer promote --config=/etc/etcd-syncer/config.yaml                  # planned: source up, its clients stopped
  etcd-syncer promote --accept-loss --config=/etc/etcd-syncer/config.yaml    # failover: source down
  etcd-syncer promote --rehearsal --config=/etc/etcd-syncer/config.yaml      # test a failover; end it with --undo
  etcd-syncer promote --accept-loss --standby-only --dest-endpoints=10.1.0.1:2379    # etcd-syncer is lost too
  etcd-syncer promote --accept-loss --standby-only --mode=replica --standby-peers=http://10.1.0.1:2380

Contacts the running etcd-syncer through the admin socket in --data-dir, or at --http-url with a token or
certificate. In mirror mode, if none is running, this command promotes directly from --data-dir. In replica
mode, \`etcd-syncer switchover\` swaps the roles of two healthy clusters instead, and replication continues.

Ctrl-C cancels the promotion until it is recorded at the destination. If it is interrupted after
that, run the same command again to finish it.

Exit code 0: promoted, or ready in a dry run; 3: failed or not ready, with the reason in the output.`;

interface PromoteFlags extends StandbyOnlyFlags {
  readonly rehearsal?: boolean;
  readonly undo?: boolean;
  readonly confirmPrimary?: bigint;
  readonly confirmCleanup?: boolean;
  readonly yes?: boolean;
  readonly standbyOnly?: boolean;
  readonly fenceCommand?: string;
  readonly fenceTimeout?: number;
  readonly dryRun?: boolean;
  readonly acceptLoss?: boolean;
  readonly keepWatches?: boolean;
  readonly check?: boolean;
  readonly bumpRevision?: boolean | number;
  readonly bumpLimit?: number;
  readonly leaseGrace: number;
  readonly leaseGracePrefix?: readonly string[];
  readonly skipCompaction?: boolean;
  readonly leaseLimit: number;
  readonly leasesInBackground?: boolean;
  readonly json?: boolean;
}

export function promoteCommand(parent: Command): void {
  addOptions(parent.command('promote'), 'promote')
    .description(
      'make the destination ready for clients and end replication, or rehearse or undo that',
    )
    .option(
      '--dry-run',
      'report whether a promotion is possible and what would be lost, without changing anything',
    )
    .option(
      '--accept-loss',
      'promote even if the source is unreachable or still receiving writes; its last writes may be lost',
    )
    .addOption(
      new Option(
        '--rehearsal',
        "fail over for a test: the source notices nothing, and its writes wait on etcd-syncer's disk",
      ).conflicts(['acceptLoss', 'standbyOnly']),
    )
    .addOption(
      new Option(
        '--undo',
        "end a rehearsal, or take back a promotion: save and discard the standby's own writes, and catch up",
      ).conflicts(['rehearsal', 'acceptLoss', 'standbyOnly', 'check', 'bumpRevision']),
    )
    .addOption(
      new Option(
        '--confirm-primary <hex>',
        'only record that this cluster is the primary, and that clients may switch to it',
      )
        .argParser(parseClusterId)
        .conflicts(OPERATIONS),
    )
    .addOption(
      new Option(
        '--confirm-cleanup',
        "after a rehearsal's --undo, confirm that the test's clients have stopped: replica mode forwards writes again, and mirror mode accepts what the test has left",
      ).conflicts([...OPERATIONS, 'confirmPrimary']),
    )
    .option('--yes', 'with --rehearsal, --undo or --confirm-cleanup: do not ask for confirmation')
    .addOption(
      new Option(
        '--standby-only',
        'fail over from any host when etcd-syncer and its data are lost; needs --accept-loss',
      ).conflicts(['check', 'leasesInBackground']),
    )
    .option(
      '--cluster-id <hex>',
      "with --standby-only: the source's cluster ID, if the destination has several sources or no readable record of one. With --undo, or a failover during a rehearsal: the standby's, to confirm. With --confirm-primary: the other cluster's, if it is unknown",
      parseClusterId,
    )
    .option(
      '--accept-incomplete',
      "with --standby-only: promote a rehearsal's data or, in mirror mode, a partial copy",
    )
    .option(
      '--fence-command <program>',
      'first run this program, without a shell or arguments, to keep clients away from the source; promote only if it exits with 0',
    )
    .option(
      '--fence-timeout <seconds>',
      `time after which --fence-command is killed (default: ${FENCE_TIMEOUT_SECONDS})`,
      parseCount,
    )
    .option(
      '--keep-watches',
      "replica mode: fail over without the snapshot that cancels the standby's open watches; you must then restart its clients",
    )
    .option(
      '--skip-compaction',
      'promote without compacting, so that watches continue; a watcher may keep a write that was lost',
    )
    .option(
      '--lease-grace-prefix <prefix>',
      'give --lease-grace only to leases that have a key under one of these prefixes',
      (value: string, previous: readonly string[] = []) => [...previous, ...value.split(',')],
    )
    .option('--check', 'compare the destination with the source before ending replication')
    .option(
      '--bump-revision [margin]',
      "raise the destination's revision above the source's by this margin, or refuse to promote; without this flag it is raised only if that is quick",
      parseCount,
    )
    .option(
      '--bump-limit <seconds>',
      `maximum time that raising the revision may delay clients, as estimated before replication ends (default: ${BUMP_LIMIT_SECONDS}, or ${EXPLICIT_BUMP_LIMIT_SECONDS} with --bump-revision); 0 = do not raise it`,
      parseCount,
    )
    .option(
      '--lease-grace <seconds>',
      'extra time that leases get beyond their TTLs, so that clients can reconnect to the destination',
      parseCount,
      0,
    )
    .option(
      '--lease-limit <seconds>',
      "maximum time that restoring the leases' original TTLs may delay clients; 0 = keep the raised TTLs",
      parseCount,
      LEASE_LIMIT_SECONDS,
    )
    .option(
      '--leases-in-background',
      'exit as soon as clients can switch, and let the running etcd-syncer settle the leases',
    )
    .option('--json', 'print the result as a JSON object')
    .addHelpText('after', EXAMPLES)
    .action(async (options: Record<string, unknown> & PromoteFlags) => {
      validateFlags(options);
      if (options.confirmPrimary !== undefined) {
        const { confirm } = await import('./confirm-primary.ts');
        return await confirm(
          withReadableLog(await currentConfigOf(options), options),
          options.confirmPrimary,
          options,
        );
      }
      if (options.confirmCleanup)
        return await (await import('./confirm-cleanup.ts')).confirmCleanup(options);
      if (options.undo) {
        if (!(await undo(options))) process.exitCode = EXIT_NOT_READY;
        return;
      }
      const { standbyOnly } = options;
      const config = withReadableLog(configOf(options), options);
      const { status, url } = await promote(config, options, givenOptions(options));
      const isReady = status.ready && status.error === undefined;
      printResult(options, { url, standby_only: standbyOnly, ...status }, () =>
        standbyOnly ? standbyOnlyText(status) : promotionText(status, url),
      );
      if (!isReady) process.exitCode = EXIT_NOT_READY;
    });
}

/** The log is mixed with the report, so it is JSON only on request. */
function withReadableLog(config: Config, { json }: PromoteFlags): Config {
  return json === true ? config : { ...config, logFormat: config.logFormat ?? 'console' };
}

function validateFlags(flags: PromoteFlags): void {
  const { standbyOnly, clusterId, acceptIncomplete, fenceCommand, fenceTimeout } = flags;
  const invalid = (text: string): SyncerError => new SyncerError('CONFIG_INVALID', text);
  const takesId = flags.undo || flags.acceptLoss || flags.confirmPrimary !== undefined;
  if (!standbyOnly && ((clusterId !== undefined && !takesId) || acceptIncomplete))
    throw invalid('--cluster-id and --accept-incomplete need --standby-only');
  if (fenceCommand === '') throw invalid('--fence-command must name a program');
  if (fenceTimeout === 0) throw invalid('--fence-timeout must be at least 1');
  if (fenceTimeout !== undefined && fenceCommand === undefined)
    throw invalid('--fence-timeout needs --fence-command');
}

async function undo(flags: Record<string, unknown> & PromoteFlags): Promise<boolean> {
  if (!(await isMirror(flags))) return await (await import('./undo-replica.ts')).undoReplica(flags);
  const { undoMirror } = await import('./undo-mirror.ts');
  const { completeConfig } = await import('../options/load-config.ts');
  const config = await currentConfigOf(flags, completeConfig);
  return await undoMirror(withReadableLog(config, flags), flags, () => readService(flags));
}

async function promote(
  config: Config,
  flags: PromoteFlags,
  given: ReadonlySet<string>,
): Promise<{ readonly status: PromotionStatus; readonly url?: string }> {
  // If a name server is lost, the waits for it overlap instead of delaying one step after another.
  await resolver.refresh(configuredHosts(config));
  const logger = stderrLogger(config);
  const context = contextOf(config, logger);
  const signal = interruptSignal('the command was interrupted');
  const { fenceCommand: program, fenceTimeout: timeoutSeconds = FENCE_TIMEOUT_SECONDS } = flags;
  const fence = program === undefined ? undefined : { program, timeoutSeconds, logger, signal };
  const run = (method: PromotionMethod): Promise<PromotionStatus> =>
    flags.rehearsal
      ? rehearse(method, requestOf(flags), flags)
      : fenceAndPromote(method, requestOf(flags), fence);
  // The methods that work in this process are imported on demand, since they are slow to load.
  if (flags.standbyOnly) {
    const { fromStandby } = await import('./standby-only.ts');
    const { findStandby } = await import('../../pair/find-standby.ts');
    const isNamed = (flags.standbyPeers ?? flags.destEndpoints) !== undefined;
    const current = contextOf(await findStandby(context, isNamed), logger);
    return { status: await run(fromStandby(current, flags, signal)) };
  }
  using running = await openTarget(config, given, logger);
  try {
    const { mode } = await verifyTarget(running, config, given, logger);
    // The process may still exit before it gets the request, often because of the same disaster.
    const status = await run({
      mayCompleteCopy: mode !== 'replica',
      assess: request => assessThroughRunning(running, request, signal),
      promote: request => promoteThroughRunning(running, request, flags, logger, signal),
    });
    return { status, url: running.url };
  } catch (error) {
    // Only a service keeps receiving the source's writes.
    if (!isNotListening(error) || flags.rehearsal) throw error;
    if (config.mode !== 'replica')
      logger.info(
        { url: running.url },
        'no etcd-syncer is running at this address; promoting from --data-dir, which waits a few seconds if the source does not respond',
      );
    const { fromDataDir } = await import('./data-dir.ts');
    return { status: await run(await fromDataDir(context, signal)) };
  }
}

async function assessThroughRunning(
  running: RunningSyncer,
  request: PromotionRequest,
  signal: AbortSignal,
): Promise<PromotionStatus> {
  const body = promotionBody(request);
  await running.call({ method: 'POST', path: PROMOTE_PATH, body, asOperator: true });
  return await followPromotion(running, request, signal, ({ dry_run }) => !dry_run);
}

/**
 * Asks the running etcd-syncer to promote, and waits for the result. Interrupting the command
 * cancels the promotion, so that it does not continue unnoticed.
 */
async function promoteThroughRunning(
  running: RunningSyncer,
  request: PromotionRequest,
  flags: PromoteFlags,
  logger: Logger,
  stopped: AbortSignal,
): Promise<PromotionStatus> {
  const body = promotionBody(request);
  stopped.throwIfAborted();
  try {
    const call = { method: 'POST', path: PROMOTE_PATH, body, asOperator: true } as const;
    const initial = (await running.call(call)) as Partial<PromotionStatus>;
    using printer = new PromotionPrinter(process.stderr, logger);
    if (isStatus(initial)) printer.show(initial);
    const status = await followPromotion(running, request, stopped, promotion => {
      printer.show(promotion);
      return flags.leasesInBackground === true && promotion.step === 'settling leases';
    });
    return statusToReport(status, initial, request.dryRun);
  } catch (error) {
    if (!stopped.aborted) throw error;
    return await cancelPromotion(running, body);
  }
}

/**
 * Cancels the promotion and returns its final status. Throws INTERRUPTED if it continues, or if its
 * state is unknown.
 */
async function cancelPromotion(running: RunningSyncer, body: unknown): Promise<PromotionStatus> {
  const path = CANCEL_PROMOTION_PATH;
  let promotion: Partial<PromotionStatus>;
  try {
    const call = {
      method: 'POST',
      path,
      body,
      asOperator: true,
      timeoutMs: RESPONSE_TIMEOUT_MS,
    } as const;
    promotion = (await running.call(call)) as Partial<PromotionStatus>;
  } catch (error) {
    const text = `could not confirm that the promotion was cancelled (${errorText(error)}): ${STATUS_HINT}`;
    throw new SyncerError('INTERRUPTED', text, {}, { cause: error });
  }
  if (!isStatus(promotion)) {
    throw new SyncerError('INTERRUPTED', `the promotion is no longer in progress: ${STATUS_HINT}`);
  }
  if (hasEnded(promotion)) return promotion;
  const text = `too late to cancel: the promotion continues in the background (${describeStep(promotion.step)}); ${STATUS_HINT}`;
  throw new SyncerError('INTERRUPTED', text);
}

/**
 * Polls the promotion until it ends, or `onPoll` returns true. Throws INTERRUPTED if etcd-syncer
 * restarts in the meantime.
 */
async function followPromotion(
  running: RunningSyncer,
  request: PromotionRequest,
  stopped: AbortSignal,
  onPoll: (promotion: PromotionStatus) => boolean,
): Promise<PromotionStatus> {
  let hasSeenPromotion = false;
  return await follow(running, { ...POLLING, signal: stopped }, status => {
    if (status === undefined) return undefined;
    const { promotion } = status;
    if (promotion === undefined && hasSeenPromotion) {
      throw new SyncerError(
        'INTERRUPTED',
        'etcd-syncer restarted during the promotion: run the same command again',
      );
    }
    if (promotion === undefined) return undefined;
    requireOwnOutcome(request, promotion);
    hasSeenPromotion = true;
    return onPoll(promotion) || hasEnded(promotion) ? promotion : undefined;
  });
}

function requestOf(flags: PromoteFlags): PromotionRequest {
  const { bumpRevision } = flags;
  const bumpMargin = bumpRevision === true ? 0 : bumpRevision === false ? undefined : bumpRevision;
  return {
    dryRun: flags.dryRun === true,
    acceptLoss: flags.acceptLoss === true || flags.rehearsal === true,
    check: flags.check === true,
    bumpMargin,
    bumpLimit: flags.bumpLimit ?? defaultBumpLimit(bumpMargin),
    leaseGrace: flags.leaseGrace,
    leaseLimit: flags.leaseLimit,
    keepWatches: flags.keepWatches === true,
    ...(flags.leaseGracePrefix && { leaseGracePrefixes: flags.leaseGracePrefix }),
    ...(flags.skipCompaction && { skipCompaction: true }),
    ...(flags.clusterId !== undefined &&
      !flags.standbyOnly && { standbyId: flags.clusterId.toString(16) }),
    ...(flags.rehearsal && { rehearsal: true }),
  };
}

/** The promotion routes respond with an empty object when there is no status to report. */
function isStatus(answer: Partial<PromotionStatus>): answer is PromotionStatus {
  return answer.step !== undefined;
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
