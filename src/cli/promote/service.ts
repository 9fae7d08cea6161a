import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { startTask } from '../../base/tasks.ts';
import { modeFacts } from '../../config/mode-facts.ts';
import { backgroundFlags, type PromotionOptions } from '../../promotion/options.ts';
import { requireOwnOutcome } from '../../promotion/outcome.ts';
import {
  describeStep,
  hasEnded,
  type PromotionRequest,
  type PromotionStatus,
  shownStep,
  withFlags,
  withIgnoredOptions,
} from '../../promotion/types.ts';
import { post, type RunningSyncer } from '../../server/admin-client.ts';
import {
  CANCEL_PROMOTION_PATH,
  promotionBody,
  promotionPath,
} from '../../server/http/promotion-routes.ts';
import type { Status } from '../../server/status/status.ts';
import { follow, type Polled, type Polling } from '../service/follow.ts';
import type { PromotionMethod } from './fence.ts';
import { mayCloseRecord } from './last-chance.ts';
import type { PromotionPrinter } from './promotion-printer.ts';
import { orRecalled } from './recall.ts';
import { awaitReceiving } from './rehearsal.ts';
import { statusToReport } from './report.ts';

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
const STATUS_HINT =
  'run `etcd-syncer status` to see its state, or repeat this command to follow it';

interface Remote {
  readonly running: RunningSyncer & { readonly isForwarded?: boolean };
  /** Its status when the command began. */
  readonly service: Status;
  /** The options in effect. */
  readonly options: PromotionOptions;
  readonly newPrinter: () => PromotionPrinter;
  readonly signal: AbortSignal;
}

/** Posts each request to the running etcd-syncer, and follows it in /status. */
export function throughService(remote: Remote): PromotionMethod {
  return {
    mayCompleteCopy: !modeFacts(remote.service).leadsStandby,
    mayCloseRecord: mayCloseRecord(remote.service),
    assess: request => orRecalled(remote, request, assess(remote, request)),
    promote: request => orRecalled(remote, request, promote(remote, request)),
  };
}

async function begin(
  { running, service }: Remote,
  request: PromotionRequest,
): Promise<Partial<PromotionStatus>> {
  // A passive instance forwards no query.
  const path = promotionPath(running.isForwarded ? undefined : request.seen);
  const body = promotionBody(request, service.promotion_options);
  return await post(running, { path, body });
}

async function assess(remote: Remote, request: PromotionRequest): Promise<PromotionStatus> {
  using _ = startTask('checking that the standby is ready');
  await begin(remote, request);
  return await followPromotion(remote.running, request, remote.signal, ({ dry_run }) => !dry_run);
}

/**
 * Asks the running etcd-syncer to promote, and waits for the result. Interrupting the command
 * cancels the promotion, so that it does not continue unnoticed.
 */
async function promote(remote: Remote, request: PromotionRequest): Promise<PromotionStatus> {
  const { running, service, options, newPrinter, signal: stopped } = remote;
  stopped.throwIfAborted();
  try {
    const initial = await begin(remote, request);
    using printer = newPrinter();
    const describe = (promotion: PromotionStatus): PromotionStatus =>
      withFlags(withIgnoredOptions(promotion, request), backgroundFlags(options));
    if (isStatus(initial)) printer.show(describe(initial));
    const status = await followPromotion(running, request, stopped, (promotion, current) => {
      printer.show(describe(promotion));
      // An alarm rejects the writes of clients, but not the entries of a leader.
      if (!modeFacts(service).leadsStandby) printer.explainAlarm(current);
      // Leases are settled after clients can switch, and the service does that without the command.
      return options.leases_in_background === true && promotion.step === 'settling leases';
    });
    const result = statusToReport(status, initial, request);
    return await awaitReceiving(running, { ...POLLING, signal: stopped }, result);
  } catch (error) {
    if (!stopped.aborted) throw error;
    return await cancelPromotion(running, promotionBody(request, service.promotion_options));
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
    promotion = await post(running, { path, body, timeoutMs: RESPONSE_TIMEOUT_MS });
  } catch (error) {
    const text = `could not confirm that the promotion was cancelled (${errorText(error)}): ${STATUS_HINT}`;
    throw new SyncerError('INTERRUPTED', text, {}, { cause: error });
  }
  if (!isStatus(promotion)) {
    throw new SyncerError('INTERRUPTED', `the promotion is no longer in progress: ${STATUS_HINT}`);
  }
  if (hasEnded(promotion)) return promotion;
  const text = `too late to cancel: the promotion continues in the background (${describeStep(shownStep(promotion))}); ${STATUS_HINT}`;
  throw new SyncerError('INTERRUPTED', text);
}

/**
 * Polls an accepted promotion until it ends, or `onPoll` returns true. Throws INTERRUPTED if etcd-syncer
 * restarts in the meantime, or another instance takes over without the promotion.
 */
export async function followPromotion(
  running: Polled,
  request: PromotionRequest,
  stopped: AbortSignal,
  onPoll: (promotion: PromotionStatus, service: Status) => boolean,
): Promise<PromotionStatus> {
  const acceptedMs = performance.now();
  let hasSeenPromotion = false;
  const isSuccessor = (status: Status): boolean => hasResumed(request, status);
  return await follow(running, { ...POLLING, isSuccessor, signal: stopped }, status => {
    if (status === undefined) return undefined;
    const { promotion } = status;
    // A mirror's status has no promotion while the request waits for the source.
    const hasRestarted = 1_000 * (status.uptime_seconds + 1) < performance.now() - acceptedMs;
    if (promotion === undefined && (hasSeenPromotion || hasRestarted)) {
      throw new SyncerError(
        'INTERRUPTED',
        'etcd-syncer restarted during the promotion: run the same command again',
      );
    }
    if (promotion === undefined) return undefined;
    requireOwnOutcome(request, promotion);
    hasSeenPromotion = true;
    return onPoll(promotion, status) || hasEnded(promotion) ? promotion : undefined;
  });
}

/** True if another instance continues the promotion. Throws INTERRUPTED if it replicates instead. */
function hasResumed(request: PromotionRequest, { phase, promotion }: Status): boolean {
  if (phase === 'replicating' && (promotion === undefined || hasEnded(promotion))) {
    const text = 'another instance has taken over, and is replicating: run the same command again';
    throw new SyncerError('INTERRUPTED', text);
  }
  if (promotion === undefined || promotion.dry_run || promotion.step === 'refused') return false;
  if (request.dryRun || Boolean(promotion.rehearsal) !== Boolean(request.rehearsal)) return false;
  return phase === 'promoting' || phase === (request.rehearsal ? 'rehearsing' : 'promoted');
}

/** The promotion routes respond with an empty object when there is no status to report. */
function isStatus(answer: Partial<PromotionStatus>): answer is PromotionStatus {
  return answer.step !== undefined;
}
