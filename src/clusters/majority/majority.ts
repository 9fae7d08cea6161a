import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { FROM_KEY, successor } from '../../base/model/ranges.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import type { Context } from '../../config/context.ts';
import { type FilterConfig, keyFilterOf } from '../../config/key-filter.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import type { PendingSnapshot } from '../../storage/snapshot/pending-snapshots.ts';
import { type Answer, failedRead, no, noEvidence, YES } from '../overwrite/answer.ts';
import { findDifferingRead, type KeyAnswer, type KeyRead, readKeysAt } from './key-reads.ts';
import { type Objection, Objections } from './objections.ts';
import {
  describeDivision,
  describeSilence,
  namesOf,
  type Tally,
  type Vote,
  type Voter,
} from './tally.ts';
import { type Question, Voters, type VotersOptions } from './voters.ts';

/** A catch-up waits for the answer, and some members are unreachable by design. */
const TIMEOUT_MS = 3_000;

/** A client comes only with a yes. */
export interface Supplier {
  readonly agreement: Answer;
  readonly client?: EtcdClient;
}

export interface MajorityOptions extends VotersOptions {
  /** A client of --reference-member, which then decides in place of the majority. */
  readonly reference?: EtcdClient | undefined;
  /** Defaults to new ones, which are kept only in memory. */
  readonly objections?: Objections;
}

/** For a client of the source that is not a learner's. */
export function majorityOf(
  { config, logger }: Pick<Context, 'config' | 'logger'>,
  client: EtcdClient,
  clusterId: bigint,
): Majority {
  return new Majority({ client, clusterId, readableKey: readableKeyOf(config), logger });
}

export function readableKeyOf(config: FilterConfig): ByteString {
  const { sourcePrefixes, checkpointPrefix } = keyFilterOf(config);
  return sourcePrefixes[0] || checkpointPrefix;
}

/**
 * Answers whether a majority of the source agrees with the member that supplied some data.
 *
 * A member that has lost or gained a write numbers all later revisions differently. While the source is
 * idle, its current revision shows that. Under load, its newest keys do. So a few small reads are
 * enough, and no member hashes its database.
 */
export class Majority implements Disposable {
  readonly voters: Voters;
  readonly objections: Objections;
  readonly #options: MajorityOptions;

  constructor(options: MajorityOptions) {
    this.voters = new Voters(options);
    this.objections = options.objections ?? new Objections();
    this.#options = options;
  }

  /**
   * Never rejects. Call `voters.connect` first: before a transfer, so that the answer does not wait for it.
   *
   * @param newest reads of the keys that the supplier wrote last; see newest-keys.ts
   */
  async agreesWith(supplier: bigint, newest: readonly KeyRead[]): Promise<Answer> {
    if (this.voters.isSingle) return YES;
    const former = this.objections.to(supplier);
    const reads = newest.length > 0 ? newest : (former?.reads ?? []);
    const agreement = await this.#ask(supplier, reads);
    if (agreement.is === 'yes') await this.objections.withdraw(supplier);
    if (agreement.is === 'no')
      await this.objections.raise(supplier, { reason: agreement.reason, reads });
    return agreement.is === 'unknown' && former ? no(former.reason) : agreement;
  }

  /** Like `agreesWith`, but throws STANDBY_SOURCE_DIVIDED in place of a no. */
  async refuseMinority(supplier: bigint, reads: readonly KeyRead[]): Promise<Answer> {
    const agreement = await this.agreesWith(supplier, reads);
    if (agreement.is === 'no') throw divided(agreement);
    return agreement;
  }

  /**
   * Returns the client to download from: that of --source-endpoints, unless a member's data has been
   * refused. Throws STANDBY_SOURCE_DIVIDED if no other member has a majority then.
   */
  async chooseSupplier(): Promise<EtcdClient> {
    await this.voters.connect();
    const objection = this.#anyObjection;
    if (objection === undefined) return this.#options.client;
    const { client } = await this.findSupplier();
    if (client === undefined) throw divided(objection);
    return client;
  }

  /**
   * Returns a client of a member that a majority agrees with, or why there is none. Never rejects.
   *
   * @param preferred the members to try first
   */
  async findSupplier(preferred: readonly Voter[] = []): Promise<Supplier> {
    const { voters } = this;
    const { client, reference } = this.#options;
    if (reference || voters.isSingle) return { agreement: YES, client: reference ?? client };
    await voters.connect();
    const reads = this.#anyObjection?.reads ?? [];
    const { outcome, agreeing, silent } = await voters.poll(
      async () => 'same',
      AbortSignal.timeout(TIMEOUT_MS),
    );
    let failure: Answer = failedRead(describeSilence({ silent }));
    if (outcome !== 'agreed') return { agreement: failure };
    for (const id of new Set([...preferred, ...agreeing].map(voter => voter.id))) {
      const agreement = await this.agreesWith(id, reads);
      const member = voters.clientOf(id);
      if (agreement.is !== 'yes') failure = agreement;
      else if (member !== undefined) return { agreement: YES, client: member };
    }
    return { agreement: failure };
  }

  /**
   * Compares the supplier with the member whose turn it is, and with all if that one differs. Unlike
   * `agreesWith`, it also finds a minority that has supplied nothing. Returns undefined if no member
   * contradicts the supplier, and throws if the comparison has failed.
   *
   * @param asksAll true to skip the first step, as while a member is known to differ
   */
  async findDivision(
    supplier: bigint,
    reads: readonly KeyRead[],
    asksAll: boolean,
  ): Promise<Tally | undefined> {
    const { voters } = this;
    const compare: Question<Vote | undefined> = (client, { revision }) =>
      this.#compare(supplier, client, revision, reads);
    const askOne = async (client: EtcdClient): Promise<Vote | undefined> => {
      if (voters.isSingle || voters.all.length === 0) return 'same';
      const header = await readHeader(client, this.#options.readableKey);
      return header.memberId === supplier ? 'same' : await compare(client, header);
    };
    voters.nextTurn();
    if (!asksAll && (await voters.askInTurn(askOne)) !== 'differs') return undefined;
    await voters.connect();
    const tally = await voters.poll(compare, undefined, new Map([[supplier, 'same']]));
    if (tally.differing.length > 0) return tally;
    if (tally.silent.length > 0) throw new Error(`no answer from ${namesOf(tally.silent)}`);
    return undefined;
  }

  [Symbol.dispose](): void {
    this.voters[Symbol.dispose]();
  }

  /** Leaves out the members that have been removed since. */
  get #anyObjection(): Objection | undefined {
    return this.voters.all.map(({ id }) => this.objections.to(id)).find(Boolean);
  }

  async #ask(supplier: bigint, reads: readonly KeyRead[]): Promise<Answer> {
    const { reference } = this.#options;
    if (reference !== undefined) return await this.#askReference(supplier, reference, reads);
    const deadline = AbortSignal.timeout(TIMEOUT_MS);
    const compare: Question<Vote | undefined> = (client, { revision }) =>
      this.#compare(supplier, client, revision, reads);
    const tally = await this.voters.poll(compare, deadline, new Map([[supplier, 'same']]));
    if (tally.outcome === 'agreed') return YES;
    // One contradiction is enough to wait for a majority.
    if (tally.differing.length > 0) return no(describeDivision(tally));
    // Without the supplier, members that do answer cannot be compared with anything.
    const silent = this.voters.clientOf(supplier) ? tally.silent : this.#votersWith(supplier);
    return failedRead(describeSilence({ silent }));
  }

  #votersWith(id: bigint): readonly Voter[] {
    return this.voters.all.filter(voter => voter.id === id);
  }

  async #askReference(
    supplier: bigint,
    reference: EtcdClient,
    reads: readonly KeyRead[],
  ): Promise<Answer> {
    const compare = async (): Promise<Vote | undefined> => {
      const { revision } = await readHeader(reference, this.#options.readableKey);
      return await this.#compare(supplier, reference, revision, reads);
    };
    try {
      const vote = await orAborted(compare(), AbortSignal.timeout(TIMEOUT_MS));
      if (vote === 'same') return YES;
      if (vote === undefined) throw new Error('it has compacted the revision');
      const names = namesOf(this.#votersWith(supplier));
      return no(`the data of the primary's ${names} differs from that of --reference-member`);
    } catch (error) {
      return failedRead(`--reference-member was not compared (${errorText(error)})`);
    }
  }

  /**
   * All reads are linearizable, so each member must have reached the revision that the other has just reported.
   *
   * @param before the other member's revision
   */
  async #compare(
    supplier: bigint,
    other: EtcdClient,
    before: number,
    wanted: readonly KeyRead[],
  ): Promise<Vote | undefined> {
    const { reads, revision, digests } = await this.voters.ask(supplier, client =>
      this.#readAtSupplier(client, wanted),
    );
    if (revision < before) return 'differs';
    const answer = await readKeysAt(other, reads, revision);
    if (answer === 'compacted') return undefined;
    if (answer === 'future') return 'differs';
    return findDifferingRead(reads, digests, answer.digests) ? 'differs' : 'same';
  }

  /** Does without the keys if they have been compacted since, or the login may not read them. */
  async #readAtSupplier(
    client: EtcdClient,
    wanted: readonly KeyRead[],
  ): Promise<KeyAnswer & { readonly reads: readonly KeyRead[] }> {
    const start = this.#options.readableKey || FROM_KEY;
    const reads: KeyRead[] = [{ start, end: successor(start), detail: 'count' }, ...wanted];
    const answer = await readKeysAt(client, reads, 0).catch((error: unknown) => {
      if (wanted.length === 0 || toSyncerError(error).code !== 'SOURCE_PERMISSION') throw error;
    });
    if (typeof answer === 'object') return { ...answer, reads };
    if (wanted.length === 0) throw new Error(`a read of the current revision failed: ${answer}`);
    return await this.#readAtSupplier(client, []);
  }
}

/** The gate's third answer. It is never no, because such data does not become a pending snapshot. */
export function agreementOn(snapshot: Pick<PendingSnapshot, 'isAgreed'> | undefined): Answer {
  return snapshot?.isAgreed
    ? YES
    : noEvidence("no majority of the primary's members has confirmed the snapshot");
}

export function divided({ reason }: { readonly reason: string }): SyncerError {
  return new SyncerError('STANDBY_SOURCE_DIVIDED', `${reason}, so etcd-syncer does not use it`);
}
