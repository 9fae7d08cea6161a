import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Entry } from '../../etcd/wire/types.ts';
import type { SourceLink } from '../../learner/node/source-link.ts';
import { type PeerHttp, peerUrl } from '../../transport/peer-http.ts';
import { allAuthorizeNestedTxns } from '../member-lists/versions.ts';
import type { Problem } from '../core/readiness.ts';
import { withReadsGuarded } from '../core/rewrite.ts';
import { FORGET_AFTER_MS, REPORT_AFTER_MS, WriteSampler } from '../core/write-sampler.ts';
import type { LeaseResponse } from '../peer/routes.ts';
import type { WriteHold } from './write-hold.ts';

/** Members query their leader here for a lease's TTL. Unlike a keepalive, that is read-only. */
const TIME_TO_LIVE_PATH = '/leases/internal';
const WRITES_FAIL: Problem = {
  code: 'STANDBY_KEEPALIVES',
  text: "writes from the standby's clients are lost or delayed on their way to the primary",
  isBlocker: false,
};

export interface ForwarderOptions {
  readonly link: SourceLink;
  /** For the source's peer ports. */
  readonly http: Pick<PeerHttp, 'urlOf' | 'post'>;
  readonly forwardsWrites: boolean;
  readonly hold: Pick<WriteHold, 'isActive' | 'noteRejection'>;
  /** Returns false once a promotion or switchover has left the source. */
  readonly hasSource: () => boolean;
  readonly report: (error: SyncerError) => void;
}

/** Consecutive keepalives that one leader has not served. */
interface Failures {
  readonly leader: bigint;
  readonly firstMs: number;
  lastMs: number;
  problem?: Problem;
}

/** Passes requests from the standby's clients to the source's leader. */
export class Forwarder {
  /** When a client last had a write or a keepalive forwarded. */
  lastUsedMs = Number.NEGATIVE_INFINITY;
  readonly #options: ForwarderOptions;
  readonly #writes = new WriteSampler();
  /** The leader to which the sampled writes were sent. */
  #writesLeader = 0n;
  #wereWritesFailing = false;
  #failures: Failures | undefined;

  constructor(options: ForwarderOptions) {
    this.#options = options;
  }

  get problems(): readonly Problem[] {
    const problem = this.#currentFailures?.problem;
    if (problem !== undefined) return [problem];
    return this.#checkWrites() ? [WRITES_FAIL] : [];
  }

  /** Proposes a write through the learner. Returns false if it has not been sent. */
  write(data: Uint8Array): boolean {
    const { members, versions } = this.#options.link;
    this.lastUsedMs = performance.now();
    this.#checkWrites();
    if (this.#leader === 0n) return false;
    // No source member has a client waiting for this request, so they would all drop its reads, and
    // could apply a transaction that fails at the standby. `withReadsGuarded` prevents that.
    const voters = members.filter(({ isLearner }) => !isLearner).length;
    const target = {
      checksNested: allAuthorizeNestedTxns(versions, voters),
      isAwaited: () => true,
    };
    const guarded = withReadsGuarded(data, target);
    this.#writes.attempted(guarded, performance.now());
    return this.proposeCopies(guarded, 1);
  }

  /** Call with the entries of each append from the source's leader. */
  appended(entries: readonly Entry[]): void {
    this.#writes.appended(entries, performance.now());
  }

  /** Proposes `count` equal entries in one message. Returns false if it has not been sent. */
  proposeCopies(data: Uint8Array, count: number): boolean {
    // Not even the padding that a test's logins call for may reach the source.
    if (this.#options.hold.isActive) return false;
    const { node, learner } = this.#options.link;
    const proposal = this.canPropose ? learner.proposals.propose(data) : undefined;
    if (proposal === undefined) return false;
    const entries = Array.from({ length: count }, () => proposal.entries).flat();
    return node.propose({ ...proposal, entries });
  }

  /**
   * Forwards a lease request to the source's leader, which manages the leases of both clusters.
   * Throws PEER_UNREACHABLE or TLS_*.
   */
  async leaseRequest(path: string, body: Uint8Array): Promise<LeaseResponse> {
    const { link, forwardsWrites, hold, hasSource } = this.#options;
    const leader = link.members.find(({ id }) => id === link.learner.leader);
    if (leader === undefined || !hasSource()) return undefined;
    if (path === TIME_TO_LIVE_PATH) return await this.#ask(leader, path, body);
    if (!forwardsWrites || hold.isActive) {
      hold.noteRejection();
      return undefined;
    }
    const startedMs = performance.now();
    this.lastUsedMs = startedMs;
    try {
      const response = await this.#ask(leader, path, body);
      this.#failures = undefined;
      return response;
    } catch (error) {
      // The loss of the whole source is reported elsewhere.
      if (hasSource() && link.hasLeaderContact && link.learner.leader === leader.id)
        this.#keepaliveFailed(leader.id, startedMs, error);
      throw error;
    }
  }

  get canPropose(): boolean {
    const leader = this.#leader;
    // Held writes are released all at once, and the transport drops what it cannot buffer.
    return leader !== 0n && this.#options.link.transport.hasRoomFor(leader);
  }

  /** The source's leader; 0 unless it is being heard from. */
  get #leader(): bigint {
    const { link, hasSource } = this.#options;
    return hasSource() && link.hasLeaderContact ? link.learner.leader : 0n;
  }

  /** Returns true while writes are failing, and reports when that begins. */
  #checkWrites(): boolean {
    // An election loses proposals at any member, and the loss of the source is reported elsewhere.
    if (this.#leader !== this.#writesLeader) this.#writes.reset();
    this.#writesLeader = this.#leader;
    const areFailing = this.#writes.isFailing(performance.now());
    if (areFailing && !this.#wereWritesFailing)
      this.#options.report(new SyncerError('STANDBY_KEEPALIVES', WRITES_FAIL.text));
    this.#wereWritesFailing = areFailing;
    return areFailing;
  }

  get #currentFailures(): Failures | undefined {
    const failures = this.#failures;
    if (failures?.leader !== this.#options.link.learner.leader) return undefined;
    return performance.now() - failures.lastMs < FORGET_AFTER_MS ? failures : undefined;
  }

  async #ask(
    leader: Pick<Member, 'id' | 'peerUrls'>,
    path: string,
    request: Uint8Array,
  ): Promise<LeaseResponse> {
    const { http } = this.#options;
    const url = peerUrl(await http.urlOf(leader), path);
    const { status, body } = await http.post(url, {}, request);
    if (status === 200) return body;
    // Check the body, because a proxy or another server may also respond with 404.
    if (status === 404 && body.includes('lease not found')) return 'not found';
    throw new SyncerError('PEER_UNREACHABLE', `${url} returned status ${status}`);
  }

  #keepaliveFailed(leader: bigint, startedMs: number, error: unknown): void {
    const failures = this.#currentFailures ?? { leader, firstMs: startedMs, lastMs: 0 };
    this.#failures = failures;
    failures.lastMs = performance.now();
    if (failures.problem || failures.lastMs - failures.firstMs < REPORT_AFTER_MS) return;
    const text = `keepalives from the standby's clients do not reach the primary, so their leases will expire (${errorText(error)})`;
    failures.problem = { code: 'STANDBY_KEEPALIVES', text, isBlocker: false };
    this.#options.report(new SyncerError('STANDBY_KEEPALIVES', text));
  }
}
