import { errorText, SyncerError } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import type { NextStep } from '../base/model/next-step.ts';
import type { IdentifiedSource } from '../base/model/source-identity.ts';
import { retry } from '../base/util/retry.ts';
import type { Context, RunContext } from '../config/context.ts';
import { type ModeFacts, modeFacts } from '../config/mode-facts.ts';

/** Each check may cost the destination a login. */
const RECHECK_MS = 30_000;

const MAX_DELAY_MS = 2_000;

/**
 * Returns the source's cluster ID from the data directory. If none is stored, queries the source,
 * and retries until it responds or fails permanently.
 */
export async function findClusterId(
  context: RunContext,
  identify: IdentifySource,
  hint: PromotedHint,
  signal: AbortSignal,
): Promise<bigint> {
  const { config, logger, errors } = context;
  const known = await config.dataDir.clusterId();
  if (known !== undefined) return known;
  const attempt = (): Promise<IdentifiedSource> =>
    identify(context).catch(async (error: unknown) => Promise.reject(await hint.explain(error)));
  const { clusterId } = await retry(attempt, {
    logger,
    signal,
    what: 'identify the primary',
    maxDelayMs: MAX_DELAY_MS,
    onRetry: error => errors.record(error),
  });
  return clusterId;
}

/**
 * Identifies the source at the configured addresses. Throws a connection error, or CONFIG_INVALID.
 */
export type IdentifySource = (context: Context) => Promise<IdentifiedSource>;

function nextStepIn({ leadsStandby }: ModeFacts) {
  // A switchover makes etcd-syncer the leader of the old primary, which may now be left without one.
  const peers = leadsStandby
    ? ' If the source is running, but has no leader, set --source-peers.'
    : '';
  return {
    action: 'supply',
    needs: 'old-primary',
    text: `Leave etcd-syncer running, and start the source: it continues once both clusters respond.${peers} If that cluster is gone for good, see docs/4-recover/failback.md#if-the-old-primary-is-gone-for-good.`,
  } as const satisfies NextStep;
}

/**
 * Keeps an empty data directory from advising a failover to a destination that has been promoted.
 * Only the source can tell what has happened since, so the start still waits for that cluster.
 */
export class PromotedHint {
  readonly #logger: Logger;
  readonly #next: ReturnType<typeof nextStepIn>;
  readonly #read: () => Promise<boolean>;
  #isPromoted = false;
  #dueMs = 0;

  /** @param read asks the destination whether it has been promoted */
  constructor({ logger, config }: Context, read: () => Promise<boolean>) {
    this.#logger = logger;
    this.#next = nextStepIn(modeFacts(config));
    this.#read = read;
  }

  /** Why a promotion is refused; undefined unless the destination has been promoted. */
  get refusal(): string | undefined {
    return this.#isPromoted
      ? `the destination has already been promoted. ${this.#next.text}`
      : undefined;
  }

  /** Returns a failure to identify the source with what the destination adds to it. */
  async explain(error: unknown): Promise<unknown> {
    if (!(error instanceof SyncerError && error.code === 'SOURCE_UNREACHABLE')) return error;
    await this.#check();
    if (!this.#isPromoted) return error;
    const text = `the destination has been promoted, and the source does not respond (${error.message})`;
    return new SyncerError(error.code, text, error.details, { next: this.#next });
  }

  async #check(): Promise<void> {
    if (performance.now() < this.#dueMs) return;
    this.#dueMs = performance.now() + RECHECK_MS;
    try {
      this.#isPromoted = await this.#read();
    } catch (error) {
      this.#logger.debug({ reason: errorText(error) }, 'could not look for an earlier promotion');
    }
  }
}
