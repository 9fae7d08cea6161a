import { errorText } from '../../base/errors/errors.ts';
import { GATEWAY_USER, ROOT } from '../../base/model/auth.ts';
import { compareBytes, EMPTY_BYTES } from '../../base/model/bytes.ts';
import { pause, repeat, withTimeout } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import type { Entry } from '../../etcd/wire/types.ts';
import { isRequestOf, requestId } from '../../learner/membership/request-id.ts';
import type { SegmentedLog } from '../../storage/log/segmented-log.ts';
import { encodeNoOp } from '../core/adoption.ts';
import { IndexGap } from '../core/index-gap.ts';
import { type Login, simpleLoginOf } from '../core/proposal.ts';
import type { Problem } from '../core/readiness.ts';
import type { LeaderRecord } from '../core/types.ts';
import type { Forwarder } from '../requests/forwarder.ts';
import type { StandbyNode } from './standby-node.ts';

/** The pause between batches, which limits the load on either cluster. */
const BATCH_PAUSE_MS = 50;
const POLL_MS = 100;
/** A batch that is not committed by then counts as lost. */
const BATCH_TIMEOUT_MS = 2_000;
const READ_BYTES = 1024 * 1024;

export interface IndexLevelerParts {
  readonly node: StandbyNode;
  readonly forwarder: Pick<Forwarder, 'canPropose' | 'proposeCopies'>;
  readonly log: Pick<SegmentedLog, 'read'>;
  /** The learner's member ID. */
  readonly learner: bigint;
  readonly signal: AbortSignal;
}

/**
 * Performs the I/O of `IndexGap`. The source's commits pass through it on their way to the node, so
 * that it can keep the source's padding out of the standby's log.
 */
export class IndexLeveler {
  readonly #context: Context;
  readonly #parts: IndexLevelerParts;
  readonly #gap: IndexGap;
  /** The connected members at which the readiness check has logged in. Its tokens never move. */
  readonly #inspected = new Set<bigint>();
  /** The term of the last span that was searched for logins. */
  #searchedTerm = 0;
  #committed = 0;
  #isAwaitingPadding = false;

  constructor(context: Context, parts: IndexLevelerParts) {
    this.#context = context;
    this.#parts = parts;
    this.#gap = new IndexGap(context.config.forwardWrites);
  }

  /** undefined unless etcd-syncer is replicating as the standby's leader. */
  get figures(): { readonly gap: number; readonly tokensAhead: number } | undefined {
    const { indexes } = this.#parts.node.leader;
    if (indexes === undefined) return undefined;
    return { gap: indexes.standby - indexes.source, tokensAhead: this.#gap.tokensAhead(indexes) };
  }

  /** See `IndexGap.problems`. */
  problems(nowMs?: number): readonly Problem[] {
    const { indexes } = this.#parts.node.leader;
    return indexes === undefined ? [] : this.#gap.problems(indexes, nowMs);
  }

  /** See `StandbyNode.committed`. */
  committed(index: number): void {
    this.#committed = Math.max(this.#committed, index);
    if (this.#isAwaitingPadding) this.#parts.node.stepped.notify();
    else this.#parts.node.committed(index);
  }

  /** Call this with each record of the leader, which gives the logins their indexes. */
  recorded({ places, ended }: LeaderRecord): void {
    const span = places?.spans.at(-1);
    if (ended !== undefined || span === undefined || span.term <= this.#searchedTerm) return;
    this.#searchedTerm = span.term;
    for (const [i, data] of span.own.entries()) {
      const login = simpleLoginOf(data);
      if (login === undefined || this.#isInspection(login)) continue;
      // A gateway logs in at each member, and never takes a token to the other cluster.
      if (login.user === GATEWAY_USER) continue;
      // Applications commonly log in as root too.
      if (login.user === this.#ownUser && login.user !== ROOT)
        this.#gap.ownTokenIssued(span.first + i, performance.now());
      else this.#gap.tokenIssued(span.first + i, performance.now());
    }
  }

  /** Levels the indexes until the session ends. Never rejects. */
  async run(): Promise<void> {
    const { signal } = this.#parts;
    const level = async (): Promise<void> => {
      while (!signal.aborted && (await this.#padIfNeeded()))
        await pause(BATCH_PAUSE_MS, signal).catch(() => undefined);
    };
    await repeat(level, POLL_MS, signal);
  }

  get #ownUser(): string | undefined {
    return this.#context.config.sourceUser?.split(':')[0];
  }

  /** Takes the first login of --source-user at each member for that of the readiness check. */
  #isInspection({ id, user }: Login): boolean {
    const member = this.#parts.node.leader.members.find(each => isRequestOf(id, each.id));
    if (user !== this.#ownUser || member === undefined || this.#inspected.has(member.id))
      return false;
    this.#inspected.add(member.id);
    return true;
  }

  async #padIfNeeded(): Promise<boolean> {
    const { node, forwarder } = this.#parts;
    const { indexes, members, hasRoom } = node.leader;
    for (const { id, state } of members) if (state === 'away') this.#inspected.delete(id);
    if (indexes === undefined || !hasRoom) return false;
    // Padding must not compete with the steps of a switchover for which clients are waiting.
    if (node.requests.isHoldingWrites || !forwarder.canPropose) return false;
    const padding = this.#gap.next(indexes, performance.now());
    if (padding === undefined) return false;
    this.#context.logger.debug(padding, 'levelling the raft indexes');
    if (padding.at === 'source') await this.#padSource(padding.count);
    else await this.#padStandby(padding.count);
    return true;
  }

  async #padStandby(count: number): Promise<void> {
    const { node } = this.#parts;
    const end = node.leader.lastIndex + count;
    node.add(...Array.from({ length: count }, () => EMPTY_BYTES));
    await node.stepped.until(() => node.leader.commit >= end, { timeoutMs: BATCH_TIMEOUT_MS });
  }

  async #padSource(count: number): Promise<void> {
    const { node, forwarder, learner, signal } = this.#parts;
    const padding = encodeNoOp(requestId(learner));
    if (!forwarder.proposeCopies(padding, count)) return;
    this.#isAwaitingPadding = true;
    try {
      await this.#passCommitsWithout(padding, count, withTimeout(signal, BATCH_TIMEOUT_MS));
    } catch (error) {
      // Padding that reaches the standby is harmless: it only leaves the gap as it was.
      this.#context.logger.debug({ reason: errorText(error) }, 'could not pad the primary');
    } finally {
      this.#isAwaitingPadding = false;
      node.committed(this.#committed);
    }
  }

  async #passCommitsWithout(
    padding: Uint8Array,
    count: number,
    signal: AbortSignal,
  ): Promise<void> {
    const { node, log } = this.#parts;
    const isPadding = ({ data }: Entry): boolean => compareBytes(data, padding) === 0;
    let passed = this.#committed;
    for (let seen = 0; seen < count; signal.throwIfAborted()) {
      await node.stepped.until(() => this.#committed > passed, { signal });
      const entries = await log.read(passed + 1, this.#committed, READ_BYTES);
      const found = entries.filter(isPadding).map(({ index }) => index);
      const [first = 0, last = 0] = [found[0], found.at(-1)];
      // Raft appends the entries of one proposal together, but no write may depend on that.
      if (found.length === last - first + 1) node.omit({ first, last });
      seen += found.length;
      passed += entries.length;
      node.committed(passed);
    }
    await node.stepped.until(() => node.leader.isMapped(passed), { signal });
  }
}
