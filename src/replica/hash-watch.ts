import { errorText, SyncerError } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import type { Member } from '../base/model/changes.ts';
import { pause } from '../base/util/pause.ts';
import { formatId, type PeerHttp, peerUrl } from '../transport/peer-http.ts';

/** Wait after a compaction: members compact in the background, and know the hash only when that is over. */
const AFTER_COMPACTION_MS = [10_000, 40_000, 160_000];
const LOOK_MS = 1_000;
/** Time that a member has for a hash, for which it may read all its keys. */
const HASH_MS = 120_000;
/** Time that the other members get when a majority has answered: one may hang. */
const STRAGGLER_MS = 3_000;
/** How long a member of the standby may be behind what is compared. */
const BEHIND_MS = 30_000;
/** Comparisons in a row that may fail before that is reported: a member may be restarting. */
const MAX_FAILURES = 3;

/** A cluster whose members are asked. */
export interface HashedCluster {
  readonly clusterId: bigint;
  readonly http: PeerHttp;
  readonly members: () => readonly Member[];
}

export interface HashWatchOptions {
  readonly source: HashedCluster;
  readonly standby: HashedCluster;
  /** Pause between two comparisons of all keys; 0 = hashes are compared only after compactions. */
  readonly intervalSeconds: number;
  readonly logger: Logger;
  /** Reports an error that an operator should know of, and that does not stop us. */
  readonly report: (error: SyncerError) => void;
  /** Called when a member of the standby differs from the source. */
  readonly onDiverged: (error: SyncerError) => void;
  readonly signal: AbortSignal;
}

/** The hash of all keys up to `revision`, without the history before `compacted`. */
interface Hash {
  readonly hash: number;
  readonly revision: number;
  /** The member's current revision. */
  readonly current: number;
  readonly compacted: number;
}

/** A compaction whose hashes are still to be compared. */
interface Compaction {
  readonly revision: number;
  /** When it was sent to the members. */
  readonly atMs: number;
  /** The attempts that are left, each so long after `atMs`. */
  readonly waitsMs: readonly number[];
}

/**
 * Compares the hashes of source and standby, which etcd's members tell each other at their peer ports. After a
 * compaction a member has the hash ready, at no cost; in between a member has to read all its keys.
 */
export class HashWatch {
  readonly #options: HashWatchOptions;
  /** Revisions to compare, the newest last. */
  #compactions: Compaction[] = [];
  /** The newest compaction in the source's log. Each member is sent it, and it counts once. */
  #lastCompaction = { index: 0, revision: 0 };
  #comparedMs = performance.now();
  #compared = 0;
  #failures = 0;
  #lastSuccess: Date | undefined;

  constructor(options: HashWatchOptions) {
    this.#options = options;
  }

  /** The number of successful comparisons, and the time of the last one. */
  get done(): { readonly count: number; readonly at: Date | undefined } {
    return { count: this.#compared, at: this.#lastSuccess };
  }

  /**
   * Returns the newest revision of the standby. Its members read all their keys for it, unless they have the hash of a
   * compaction that we saw. Errors: STANDBY_UNREACHABLE when most of them do not tell.
   */
  async highestRevision(): Promise<number> {
    const { standby } = this.#options;
    const members = standby.members();
    const ask = async (member: Member): Promise<Hash> =>
      await this.#ask(standby, member, this.#lastCompaction.revision).catch(() =>
        this.#ask(standby, member, 0),
      );
    const told: number[] = [];
    const reasons: string[] = [];
    const hasMajority = (): boolean => told.length > members.length / 2;
    await new Promise<void>(resolve => {
      const answers = members.map(async member => {
        await ask(member).then(
          ({ current }) => told.push(current),
          (error: unknown) => reasons.push(errorText(error)),
        );
        if (hasMajority()) setTimeout(resolve, STRAGGLER_MS).unref();
      });
      void Promise.all(answers).then(() => resolve());
    });
    if (hasMajority()) return Math.max(...told);
    const text = `its members do not tell their revisions: ${reasons.join('; ')}`;
    throw new SyncerError('STANDBY_UNREACHABLE', text);
  }

  /** Notes a compaction in the source's log. It may have been refused: then no member has a hash of it. */
  compacted(index: number, revision: number): void {
    if (this.#lastCompaction.index >= index) return;
    this.#lastCompaction = { index, revision };
    // At most two compactions wait: the hash of the newest covers all before it. The older one takes the turn of the one
    // that it replaces, or a source that is compacted every few seconds would never be compared.
    const [oldest, newer] = this.#compactions;
    const kept = oldest === undefined ? [] : [{ ...oldest, revision: (newer ?? oldest).revision }];
    const newest = { revision, atMs: performance.now(), waitsMs: AFTER_COMPACTION_MS };
    this.#compactions = [...kept, newest];
  }

  /** Compares hashes until the signal is aborted. */
  async run(): Promise<void> {
    const { signal, intervalSeconds } = this.#options;
    while (!signal.aborted) {
      try {
        await pause(LOOK_MS, signal);
        await this.#lookAtCompaction();
        const sinceMs = performance.now() - this.#comparedMs;
        if (intervalSeconds > 0 && sinceMs >= intervalSeconds * 1_000) {
          this.#comparedMs = performance.now();
          await this.#compareAll();
        }
      } catch (error) {
        if (!signal.aborted) this.#failed(errorText(error));
      }
    }
  }

  #failed(reason: string): void {
    const { logger, report } = this.#options;
    this.#failures += 1;
    if (this.#failures % MAX_FAILURES === 0) {
      const text = `${this.#failures} comparisons of the hashes in a row have failed: ${reason}`;
      report(new SyncerError('STANDBY_UNCOMPARED', text));
    } else logger.info({ reason }, 'could not compare source and standby now');
  }

  /** Compares the oldest compaction that is due. The newest one is tried again while no member has its hash. */
  async #lookAtCompaction(): Promise<void> {
    const [compaction] = this.#compactions;
    const [waitMs = 0, ...waitsMs] = compaction?.waitsMs ?? [];
    if (compaction === undefined || performance.now() < compaction.atMs + waitMs) return;
    this.#compactions.shift();
    const isDone = await this.#compareCompacted(compaction.revision);
    if (isDone || waitsMs.length === 0 || this.#compactions.length > 0) return;
    this.#compactions.push({ ...compaction, waitsMs });
  }

  /** Returns false when no member of the standby has the hash. */
  async #compareCompacted(revision: number): Promise<boolean> {
    const { source, standby } = this.#options;
    const isLeft = ({ compacted }: Hash): boolean => compacted < revision;
    const hashes: (readonly [Member, Hash])[] = [];
    for (const member of standby.members()) {
      const hash = await this.#ask(standby, member, revision).catch(() => undefined);
      // A member without the stored hash was restarted since, or has not finished compacting.
      if (hash !== undefined && isLeft(hash)) hashes.push([member, hash]);
    }
    if (hashes.length === 0) return false;
    // The source is asked only for a hash that standby members had ready: it has compacted before them.
    const expected = await this.#askAny(source, revision);
    if (isLeft(expected)) await this.#judge(hashes, expected);
    return true;
  }

  async #compareAll(): Promise<void> {
    const { source, standby, signal } = this.#options;
    const expected = await this.#askAny(source, 0);
    const hashes: (readonly [Member, Hash])[] = [];
    for (const member of standby.members()) {
      const untilMs = performance.now() + BEHIND_MS;
      for (;;) {
        try {
          hashes.push([member, await this.#ask(standby, member, expected.revision)]);
          break;
        } catch {
          // The member has not reached the revision yet, or is away.
          if (performance.now() >= untilMs) break;
          await pause(LOOK_MS, signal);
        }
      }
    }
    if (hashes.length === 0) throw new Error('no member of the standby has returned its hash');
    await this.#judge(hashes, expected);
  }

  async #judge(hashes: readonly (readonly [Member, Hash])[], expected: Hash): Promise<void> {
    // Hashes with different compact revisions cover different keys.
    const comparable = hashes.filter(([, { compacted }]) => compacted === expected.compacted);
    for (const [{ id, name }, { hash }] of comparable) {
      if (hash === expected.hash || (await this.#isDivided(hash, expected))) continue;
      const who = name === '' ? id.toString(16) : name;
      const text = `${who} has the hash ${hash} at revision ${expected.revision}, the source ${expected.hash}`;
      this.#options.onDiverged(new SyncerError('STANDBY_DIVERGED', text));
      return;
    }
    if (comparable.length === 0) return;
    this.#compared += 1;
    this.#failures = 0;
    this.#lastSuccess = new Date();
    const facts = { revision: expected.revision, members: comparable.length };
    this.#options.logger.debug(facts, 'the standby has the hash of the source');
  }

  /** Returns true when members of the source differ from each other, and one has the standby's hash. */
  async #isDivided(hash: number, { revision, compacted }: Hash): Promise<boolean> {
    const { source, report } = this.#options;
    const answers = await Promise.allSettled(
      source.members().map(member => this.#ask(source, member, revision)),
    );
    const isSo = answers.some(
      answer =>
        answer.status === 'fulfilled' &&
        answer.value.hash === hash &&
        answer.value.compacted === compacted,
    );
    const text = `members of the source have different hashes at revision ${revision}`;
    if (isSo) report(new SyncerError('STANDBY_SOURCE_DIVIDED', text));
    return isSo;
  }

  async #askAny(cluster: HashedCluster, revision: number): Promise<Hash> {
    const asked = cluster.members().filter(({ isLearner }) => !isLearner);
    let failure: unknown = new Error('there is no member to ask');
    for (const member of asked) {
      try {
        return await this.#ask(cluster, member, revision);
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }

  /** @param revision 0 = the member's newest */
  async #ask({ clusterId, http }: HashedCluster, member: Member, revision: number): Promise<Hash> {
    const url = peerUrl(member.peerUrls[0] ?? '', '/members/hashkv');
    const headers = { 'X-Etcd-Cluster-ID': formatId(clusterId) };
    const question = Buffer.from(JSON.stringify({ revision }));
    const { signal } = this.#options;
    const { status, body } = await http.get(url, headers, question, { limitMs: HASH_MS, signal });
    const text = body.toString('utf8');
    if (status !== 200) throw new Error(`${url} answers with status ${status}: ${text.trim()}`);
    const { hash, compact_revision = 0, header } = JSON.parse(text);
    const of = revision === 0 ? header?.revision : revision;
    if (typeof hash !== 'number' || typeof of !== 'number') throw new Error(`${url} tells no hash`);
    const current = Number(header?.revision ?? of);
    return { hash, revision: of, current, compacted: Number(compact_revision) };
  }
}
