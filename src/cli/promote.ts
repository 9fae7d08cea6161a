import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import type { ErrorCode } from '../base/errors/error-codes.ts';
import { errorText, SyncerError, systemCode, toSyncerError } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { fromByteString, utf8ToByteString } from '../base/model/bytes.ts';
import { contextOf } from '../config/context.ts';
import { openDestinationClient } from '../config/destination-client.ts';
import type { Config } from '../config/options.ts';
import { requireRunnable } from '../config/required.ts';
import { askEachEndpoint } from '../etcd/client/each-endpoint.ts';
import { toId } from '../etcd/client/int64.ts';
import { MirrorMode } from '../mirror/mirror-mode.ts';
import { openRunning, type RunningSyncer } from '../server/admin-client.ts';
import { CALL_OFF_PATH, PROMOTE_PATH, promotionBody } from '../server/promotion/routes.ts';
import {
  ASKED_BUMP_LIMIT_SECONDS,
  BUMP_LIMIT_SECONDS,
  bumpLimitOf,
  LEASE_LIMIT_SECONDS,
  type PromotionRequest,
  type PromotionStatus,
} from '../server/promotion/types.ts';
import { Server } from '../server/server.ts';
import type { Status } from '../server/status/status.ts';
import { answer, sideLogger, stopOnSignal, untilInterrupted } from './answering.ts';
import { addOptions, parseCount, settingsOf } from './command-options.ts';
import { loadKeyConfig } from './load-config.ts';
import { answerOf, promotionText } from './promote-report.ts';
import { PromotionSteps } from './promotion-steps.ts';
import { sourceOf } from './sources.ts';
import { fetchStatus } from './status.ts';

const POLL_MS = 200;
/** How long the promoting etcd-syncer may be silent: it carries on, and may be past the point of no return. */
const PATIENCE_MS = 30_000;
/** How long each endpoint of the destination has to say which cluster it is. */
const IDENTIFY_MS = 2_000;
const EXIT_NOT_READY = 3;
const LOOK = '`etcd-syncer status` shows how it stands, and the same command joins it';

const EXAMPLES = `
Examples:
  etcd-syncer promote --dry-run --config=/etc/etcd-syncer/config.yaml        # could it be done, and what would be missing?
  etcd-syncer promote --config=/etc/etcd-syncer/config.yaml                  # the source lives, its clients are stopped
  etcd-syncer promote --accept-loss --config=/etc/etcd-syncer/config.yaml    # the source is dead

Calls the running etcd-syncer through the admin socket in --data-dir, or at --http-url with a token or certificate.
In mirror mode, if none is running, this command promotes from --data-dir itself. Ctrl-C cancels the promotion until
the destination is marked; after that, the same command resumes it. Exit code 0: done, or ready; 3: not, and why.`;

interface PromoteFlags {
  readonly dryRun?: boolean;
  readonly acceptLoss?: boolean;
  readonly check?: boolean;
  readonly bumpRevision?: boolean | number;
  readonly bumpLimit?: number;
  readonly leaseGrace: number;
  readonly leaseLimit: number;
  readonly leasesInBackground?: boolean;
  readonly json?: boolean;
}

export function promoteCommand(parent: Command): void {
  addOptions(parent.command('promote'), 'promote')
    .description('cut over to the destination: replication ends for good')
    .option('--dry-run', 'say whether it could be done, and what would be missing; change nothing')
    .option(
      '--accept-loss',
      'go on though the source does not answer or is still written to: its last writes may be missing',
    )
    .option('--check', 'compare with the source before replication ends')
    .option(
      '--bump-revision [margin]',
      "raise the destination's revision above the source's, by this much more, or refuse; otherwise that is done where it is quick",
      parseCount,
    )
    .option(
      '--bump-limit <seconds>',
      `how long clients are kept out at the most for the revision to be raised, as measured before replication ends (default: ${BUMP_LIMIT_SECONDS}, ${ASKED_BUMP_LIMIT_SECONDS} with --bump-revision); 0 = leave it`,
      parseCount,
    )
    .option(
      '--lease-grace <seconds>',
      'time that leases get beyond their TTLs, for clients to find the destination',
      parseCount,
      0,
    )
    .option(
      '--lease-limit <seconds>',
      'how long clients are kept out at the most for leases to get their own TTLs back; 0 = leave the raised ones',
      parseCount,
      LEASE_LIMIT_SECONDS,
    )
    .option(
      '--leases-in-background',
      'end as soon as clients may come: the running etcd-syncer settles the leases',
    )
    .option('--json', 'print the result as a JSON object')
    .addHelpText('after', EXAMPLES)
    .action(async (options: Record<string, unknown> & PromoteFlags) => {
      const config = await loadKeyConfig(options);
      const logger = sideLogger(config);
      const { status, url } = await promote(config, options, logger, givenOptions(options));
      const isReady = status.ready && status.error === undefined;
      answer(options, { url, ...status }, () => promotionText(status, url));
      if (!isReady) process.exitCode = EXIT_NOT_READY;
    });
}

/** Has the running replicator promote; when there is none, this process does it alone. */
async function promote(
  config: Config,
  flags: PromoteFlags,
  logger: Logger,
  given: ReadonlySet<string>,
): Promise<{ readonly status: PromotionStatus; readonly url?: string }> {
  const request = requestOf(flags);
  const isListenGiven = given.has('httpListen');
  using running = await openRunning({ ...config, isListenGiven }, logger);
  try {
    const status = await fetchStatus(running);
    const isChosenByDataDir =
      given.has('dataDir') && !isListenGiven && config.httpUrl === undefined;
    if (isChosenByDataDir) await refuseOtherSource(config, running.url, status);
    await refuseOtherPair(config, running.url, status, logger);
  } catch (error) {
    if (!isRefused(error)) throw error;
    logger.info(
      { url: running.url },
      'no etcd-syncer runs there: promoting with --data-dir; a silent source is given some seconds to answer',
    );
    const status = await byOurselves(config, request, logger);
    return { status: answerOf(status, {}, request.dryRun) };
  }
  return { status: await askRunning(running, request, flags, logger), url: running.url };
}

function givenOptions(options: Record<string, unknown>): ReadonlySet<string> {
  const given = settingsOf(options).settings.filter(({ origin }) => origin !== 'default');
  return new Set(given.map(({ name }) => name));
}

/** When the process of --data-dir is down, the default port may belong to one that replicates another source. */
async function refuseOtherSource(
  { dataDir }: Config,
  url: string,
  { source }: Status,
): Promise<void> {
  // A user who may not read the directory relies on the port and a token, and this check does not apply.
  const meant = (await dataDir.clusterId().catch(() => undefined))?.toString(16);
  if (meant === undefined || [meant, '0'].includes(source.cluster_id)) return;
  const text = `the etcd-syncer at ${url} replicates cluster ${source.cluster_id}, but ${dataDir} belongs to cluster ${meant}: pass the --http-listen of the process that used this directory`;
  throw new SyncerError('CONFIG_INVALID', text);
}

/**
 * Refuses an etcd-syncer that writes to another destination than the one meant: a promotion can't be taken back. Cluster
 * IDs are compared, since one cluster may have several addresses. Errors: CONFIG_INVALID.
 */
async function refuseOtherPair(
  config: Config,
  url: string,
  { source, destination }: Status,
  logger: Logger,
): Promise<void> {
  if (config.destEndpoints.length === 0 || destination.cluster_id === undefined) return;
  const meant = await destinationId(config, logger);
  if (meant === undefined || meant === destination.cluster_id) return;
  const { cluster_id, endpoint } = destination;
  const there = `replicates cluster ${source.cluster_id} to cluster ${cluster_id} (${endpoint})`;
  const text = `the etcd-syncer at ${url} ${there}, but --dest-endpoints is cluster ${meant}`;
  const action = 'ask another one with --http-url, or this one with an empty --dest-endpoints=';
  throw new SyncerError('CONFIG_INVALID', `${text}: ${action}`);
}

/** Returns the cluster ID of --dest-endpoints in hex; undefined on any failure, which must not block a cut-over. */
async function destinationId(config: Config, logger: Logger): Promise<string | undefined> {
  try {
    const options = { deadlineMs: IDENTIFY_MS };
    using client = await openDestinationClient(contextOf(config, logger), options);
    // A member that has lost the others answers this, too, and to any user that writes there.
    const key = fromByteString(utf8ToByteString(config.checkpointPrefix));
    const request = { key, serializable: true, count_only: true };
    const { header } = await askEachEndpoint(config.destEndpoints, () => client.range(request));
    return toId(header?.cluster_id).toString(16);
  } catch (error) {
    const { code, message } = toSyncerError(error);
    const text = '--dest-endpoints does not tell whether it is the destination of that etcd-syncer';
    logger.warn({ code, reason: message }, text);
    return undefined;
  }
}

/** Asks the running etcd-syncer to promote. Stopping the command calls the promotion off, lest it go on unnoticed. */
async function askRunning(
  running: RunningSyncer,
  request: PromotionRequest,
  flags: PromoteFlags,
  logger: Logger,
): Promise<PromotionStatus> {
  const body = promotionBody(request);
  const stopped = untilInterrupted('the command was stopped');
  try {
    const call = { method: 'POST', path: PROMOTE_PATH, body, asOperator: true } as const;
    const asked = (await running.call(call)) as Partial<PromotionStatus>;
    return answerOf(await follow(running, flags, logger, stopped), asked, request.dryRun);
  } catch (error) {
    if (!stopped.aborted) throw error;
    return await callOff(running, body);
  }
}

/** Calls the promotion off and returns its final status. Errors: INTERRUPTED when it goes on, or may do so. */
async function callOff(running: RunningSyncer, body: unknown): Promise<PromotionStatus> {
  const path = CALL_OFF_PATH;
  let promotion: Partial<PromotionStatus>;
  try {
    const call = { method: 'POST', path, body, asOperator: true, timeoutMs: PATIENCE_MS } as const;
    promotion = (await running.call(call)) as Partial<PromotionStatus>;
  } catch (error) {
    const text = `nothing tells whether the promotion is called off (${errorText(error)}): ${LOOK}`;
    throw new SyncerError('INTERRUPTED', text, {}, { cause: error });
  }
  if (!isStatus(promotion)) {
    throw new SyncerError('INTERRUPTED', `no promotion is under way any more: ${LOOK}`);
  }
  if (hasEnded(promotion)) return promotion;
  const text = `too late to call it off: it goes on without this command (${promotion.step}); ${LOOK}`;
  throw new SyncerError('INTERRUPTED', text);
}

/** Shows the promotion's steps until it has ended. Errors: those of patientStatus; INTERRUPTED. */
async function follow(
  running: RunningSyncer,
  flags: PromoteFlags,
  logger: Logger,
  stopped: AbortSignal,
): Promise<PromotionStatus> {
  using watch = new PromotionSteps(process.stderr, logger);
  let isSeen = false;
  for (;;) {
    const { promotion } = await patientStatus(running, stopped);
    watch.show(promotion);
    if (promotion === undefined && isSeen) {
      throw new SyncerError('INTERRUPTED', 'it was started anew: run the same command again');
    }
    if (promotion !== undefined) {
      isSeen = true;
      if (hasEnded(promotion)) return promotion;
      if (flags.leasesInBackground === true && promotion.step === 'settling leases')
        return promotion;
    }
    await sleep(POLL_MS);
  }
}

/** Errors: those of fetchStatus, after PATIENCE_MS without an answer; the signal's reason. */
async function patientStatus(running: RunningSyncer, signal: AbortSignal): Promise<Status> {
  const startedMs = performance.now();
  for (;;) {
    signal.throwIfAborted();
    try {
      return await fetchStatus(running);
    } catch (error) {
      const isSilent = toSyncerError(error).code === 'STATUS_UNREACHABLE';
      if (!isSilent || performance.now() - startedMs > PATIENCE_MS) throw error;
    }
    await sleep(POLL_MS);
  }
}

async function byOurselves(
  given: Config,
  request: PromotionRequest,
  logger: Logger,
): Promise<PromotionStatus> {
  // No scheduled checks run here, so their requirements must not block the promotion.
  const config = { ...given, checkInterval: 0 };
  if (config.mode === 'replica' || existsSync(config.dataDir.standby)) {
    const text = `no etcd-syncer is running in ${config.dataDir}, and replica mode needs one to promote: start \`etcd-syncer run\`, even if the source is dead, and repeat this command. If it does not start, see "Without etcd-syncer" in docs/replica-mode.md`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  await requireRunnable(config, process.env);
  // The steps are drawn on a terminal, and log lines of the replication would get between them.
  if (process.stderr.isTTY === true && config.logLevel === 'info') logger.level = 'error';
  const context = contextOf(config, logger);
  const replicator = new Server(context, run => new MirrorMode(run, sourceOf(config)));
  replicator.mode.promoteAtStart(request);
  stopOnSignal(() => replicator.stop());
  using watch = new PromotionSteps(process.stderr, logger);
  let standby: string | undefined;
  const timer = setInterval(() => {
    const { promotion, ha } = replicator.status();
    watch.show(promotion);
    if (ha?.role === 'standby') standby = describeWriter(ha);
    if (standby !== undefined || (promotion !== undefined && hasEnded(promotion)))
      replicator.stop();
  }, POLL_MS);
  try {
    await replicator.run();
  } catch (error) {
    // A refused promotion is reported by its status, as with a running replicator.
    if (replicator.status().promotion?.error === undefined) throw error;
  } finally {
    clearInterval(timer);
  }
  if (standby !== undefined) throw new SyncerError('PROMOTE_STANDBY', standby);
  const { promotion } = replicator.status();
  if (promotion === undefined || !hasEnded(promotion)) {
    throw new SyncerError('INTERRUPTED', 'stopped before it was done: run the same command again');
  }
  return promotion;
}

function requestOf(flags: PromoteFlags): PromotionRequest {
  const { bumpRevision } = flags;
  const bumpMargin = bumpRevision === true ? 0 : bumpRevision === false ? undefined : bumpRevision;
  return {
    dryRun: flags.dryRun === true,
    acceptLoss: flags.acceptLoss === true,
    check: flags.check === true,
    bumpMargin,
    bumpLimit: flags.bumpLimit ?? bumpLimitOf(bumpMargin),
    leaseGrace: flags.leaseGrace,
    leaseLimit: flags.leaseLimit,
  };
}

/** Returns true when an answer holds a status: it is empty when there is nothing to tell. */
function isStatus(answer: Partial<PromotionStatus>): answer is PromotionStatus {
  return answer.step !== undefined;
}

function hasEnded({ step, error }: PromotionStatus): boolean {
  return step === 'done' || step === 'refused' || error !== undefined;
}

function describeWriter({ writer }: NonNullable<Status['ha']>): string {
  const who = writer === undefined ? 'another replica' : `${writer.name} at ${writer.url}`;
  return `${who} writes: run this command on its host, or name it with --http-url`;
}

/** Returns true when the connection was refused, so nobody listens. A hung or unreachable process does not count. */
function isRefused(error: unknown): boolean {
  const code: ErrorCode = 'STATUS_UNREACHABLE';
  if (!(error instanceof SyncerError) || error.code !== code) return false;
  const causes = error.cause instanceof AggregateError ? error.cause.errors : [error.cause];
  return causes.every(cause => systemCode(cause) === 'ECONNREFUSED');
}
