import { errorText, SyncerError, toSyncerError } from '../../../base/errors/errors.ts';
import { orAborted } from '../../../base/util/or-aborted.ts';
import { pause } from '../../../base/util/pause.ts';
import type { KeyRead } from '../../../clusters/majority/key-reads.ts';
import { readsOf } from '../../../clusters/majority/newest-keys.ts';
import { describeDispute, describeDivision, type Tally } from '../../../clusters/majority/tally.ts';
import { LOGIN_RETRY_MS } from '../../../etcd/client/auth-token.ts';
import type { WatchResources } from './resources.ts';

const ROUND_MS = 5_000;
/** A finding outlasts a few failed comparisons, but not the member's removal. */
const DIVIDED_MS = 25_000;

/** Compares the member that serves the watches with the source's other members. */
export class MemberCheck {
  readonly #resources: WatchResources;
  readonly #watchedMember: () => bigint;
  #found: { readonly tally: Tally; readonly untilMs: number } | undefined;

  /** @param watchedMember returns 0 while no watch is open */
  constructor(resources: WatchResources, watchedMember: () => bigint) {
    this.#resources = resources;
    this.#watchedMember = watchedMember;
  }

  get division(): string | undefined {
    const tally = this.#tally;
    return tally && describe(tally);
  }

  /** This finding is stored and does not expire, because a failover may come long after the last comparison. */
  get isContradicted(): boolean {
    return this.#resources.watchState.isContradicted;
  }

  /** Asks all members now. If they have not answered when the signal is aborted, the last finding counts. */
  async findRefutation(signal: AbortSignal): Promise<string | undefined> {
    try {
      await orAborted(this.#compare({ asksAll: true }), signal);
    } catch (error) {
      this.#logFailure(error);
    }
    return this.#tally?.outcome === 'refuted' ? this.division : undefined;
  }

  /** Runs until the signal is aborted. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    for (let delayMs = ROUND_MS; !signal.aborted;) {
      try {
        await pause(delayMs, signal);
        delayMs = ROUND_MS;
        const asksAll = this.#tally !== undefined || this.isContradicted;
        await orAborted(this.#compare({ asksAll }), signal);
      } catch (error) {
        this.#logFailure(error);
        if (toSyncerError(error).code === 'SOURCE_UNAUTHORISED') delayMs = LOGIN_RETRY_MS;
      }
    }
  }

  get #tally(): Tally | undefined {
    return performance.now() < (this.#found?.untilMs ?? 0) ? this.#found?.tally : undefined;
  }

  #logFailure(error: unknown): void {
    const { logger } = this.#resources.context;
    logger.debug({ reason: errorText(error) }, "could not compare the primary's members");
  }

  async #compare({ asksAll }: { readonly asksAll: boolean }): Promise<void> {
    const { majority, watchState, context } = this.#resources;
    const memberId = this.#watchedMember();
    if (memberId === 0n) return;
    const { fingerprint } = watchState;
    // The value may be large, and its revisions show the difference too.
    const reads = (fingerprint ? readsOf(fingerprint) : []).map(
      (read): KeyRead => (read.detail === 'all' ? { ...read, detail: 'revisions' } : read),
    );
    const isKnown = this.#tally !== undefined;
    const tally = await majority.findDivision(memberId, reads, asksAll);
    this.#found = tally && { tally, untilMs: performance.now() + DIVIDED_MS };
    if (tally !== undefined && !isKnown)
      context.errors.report(new SyncerError('STANDBY_SOURCE_DIVIDED', describe(tally)));
    await this.#store(tally, reads);
  }

  async #store(tally: Tally | undefined, reads: readonly KeyRead[]): Promise<void> {
    const { majority, watchState } = this.#resources;
    const before = watchState.isContradicted;
    watchState.isContradicted = tally !== undefined && tally.outcome !== 'agreed';
    if (watchState.isContradicted !== before) await watchState.save();
    if (tally !== undefined) await majority.objections.record(tally, reads);
  }
}

function describe(tally: Tally): string {
  return tally.outcome === 'refuted'
    ? `${describeDivision(tally)}, and the standby has been following that member: once it is replaced, run \`etcd-syncer resync --force\``
    : describeDispute(tally);
}
