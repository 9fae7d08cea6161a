import type { SyncerError } from '../../../src/base/errors/errors.ts';
import { MIN_SKIPPED_REVISIONS } from '../../../src/promotion/skip-plan.ts';
import { type Entry, EntryType } from '../../../src/etcd/wire/types.ts';
import { publishedBy } from '../../../src/replica/core/proposal.ts';
import { isCopyTerm } from '../../../src/replica/core/terms.ts';
import type { AppliedState } from '../etcd/applied-state.ts';
import type { Observer } from '../etcd/environment.ts';
import type { ModelMember } from '../etcd/member.ts';
import type { Host } from '../machine/host.ts';
import { DATA_DIR, type Instance } from './instance.ts';
import { PRIMARY_KEY, PrimaryRecords } from './primary-records.ts';
import type { Cluster, World } from './world.ts';

/** Each client write puts a new key with this prefix. */
export const WRITE_PREFIX = 'write-';
/** A client's write to a cluster that is being adopted. */
export const STRAY_KEY = `${WRITE_PREFIX}stray`;

const WRITTEN_KEYS = { key: WRITE_PREFIX, rangeEnd: `${WRITE_PREFIX}\xff` };
export const PROMOTION_KEY = '__etcd_syncer__/promoted-replica';
const REHEARSAL_KEY_FORMAT = 2;

interface Write {
  readonly key: string;
  readonly revision: number;
  /** The key of the write before it. */
  readonly previous: string | undefined;
}

interface ClusterHistory {
  readonly entries: Map<number, Entry>;
  /** The terms in which a real member has led. */
  readonly realTerms: Set<number>;
  readonly writes: Set<string>;
}

/** The time from a request for a promotion to the failback, in which both clusters may be writable. */
interface Failover {
  readonly oldSource: Cluster;
  /** The instances whose processes have been asked for it, and are still running. */
  readonly requestedAt: Set<Host>;
  /** The writes that were submitted after the last of those processes had died. */
  readonly laterWrites: Set<string>;
  /** True once a failback has passed its point of no return. */
  isFenced: boolean;
}

/** Returns the client writes, oldest first. */
export function writesOf({ store }: AppliedState): Write[] {
  return store
    .range(WRITTEN_KEYS)
    .sort((a, b) => a.modRevision - b.modRevision)
    .map(({ key, modRevision }, i, kvs) => ({
      key,
      revision: modRevision,
      previous: kvs[i - 1]?.key,
    }));
}

/** The error asks the operator to finish the promotion that a switchover had begun. */
export function isHalfPromoted(error: SyncerError | undefined): boolean {
  return error?.code === 'SWITCHOVER_FAILED' && error.message.includes('--standby-only');
}

/** The attributes of a member that has since been removed are sent as an empty entry. */
function hasSameEffect(first: Entry, later: Entry): boolean {
  if (Buffer.compare(first.data, later.data) === 0) return true;
  const isBlanked = first.type === EntryType.Normal && later.data.length === 0;
  return isBlanked && publishedBy(first.data) !== undefined;
}

/** The safety properties. Each method throws if one is violated. `RaftLog` checks etcd's panics. */
export class Invariants implements Observer {
  /** The cluster that most recently got its first leader after being the standby. */
  primary: Cluster;
  /** False while the leader's record is known to describe the members' log. */
  allowsSnapshots = true;
  /** True while a process may be running on an outdated copy of its data directory. */
  allowsRefusals = false;
  /** An instance that has slept, and may store a step again that the clusters have long passed. */
  sleeper: Host | undefined;
  /** The cluster that is meant to have a leader of its own: before an adoption, or after a release. */
  independent: Cluster | undefined;
  readonly #world: World;
  readonly #records = new PrimaryRecords();
  readonly #histories: readonly [ClusterHistory, ClusterHistory];
  readonly #writes = new Map<string, Write>();
  /** The writes after which another has been applied. */
  readonly #succeeded = new Set<string | undefined>();
  #failover: Failover | undefined;
  /** The standby, from the request for a rehearsal until its data is discarded. */
  #rehearsing: Cluster | undefined;
  readonly #rehearsalWrites = new Set<string>();
  readonly #reportedUnsaved = new Set<string>();
  /** The raft index of each write at the cluster that applied it first. */
  readonly #indexes = new Map<string, number>();
  /** How far the instances had the source's log when a failover ended a rehearsal. */
  #received: number | undefined;
  /** From an adoption's point of no return until the clusters have converged. */
  #adopted: Cluster | undefined;

  constructor(world: World) {
    const history = (): ClusterHistory => ({
      entries: new Map(),
      realTerms: new Set(),
      writes: new Set(),
    });
    this.#world = world;
    this.#histories = [history(), history()];
    [this.primary] = world.clusters;
    world.listeners.add((event, host) => {
      if (event === 'down') this.#failover?.requestedAt.delete(host);
      if (event === 'after failback seeding') this.#fenceOldSource();
      if (event === 'after adoption preparing') this.#fenceAdopted();
      if (event === 'after undo seeding' && host !== this.sleeper) this.#fenceUndone();
    });
  }

  rehearsalRequested(): void {
    this.#rehearsing = this.#world.otherThan(this.primary);
    this.allowsSnapshots = true;
  }

  promotionRequested(instance: Host, oldSource: Cluster): void {
    const { status } = this.#world.instances.find(each => each === instance) ?? {};
    if (this.#rehearsing !== undefined)
      this.#received = Math.min(this.#received ?? Infinity, status?.positions.committed ?? 0);
    const requestedAt = new Set([instance, ...(this.#failover?.requestedAt ?? [])]);
    this.#failover = { oldSource, requestedAt, laterWrites: new Set(), isFenced: false };
    this.allowsSnapshots = true;
  }

  /** A failover tries only once to save a rehearsal's writes, and reports a failure. */
  saveSkipped(): void {
    if (this.#failover === undefined) return;
    for (const key of this.#rehearsalWrites) this.#reportedUnsaved.add(key);
  }

  /** Call this when one cluster follows the other again. No write may be missing without a trace. */
  converged(): void {
    this.#records.converged(this.#world, this.primary);
    this.#adopted = undefined;
    this.#failover = undefined;
    const kept = new Set(
      this.#world.members.flatMap(({ state }) => writesOf(state)).map(({ key }) => key),
    );
    const saved = this.#world.instances.flatMap(({ disk }) =>
      disk
        .below(DATA_DIR)
        .flatMap(path => (path.endsWith('/changes.jsonl') ? disk.text(path) : [])),
    );
    for (const key of this.#rehearsalWrites)
      if (kept.has(key)) throw new Error(`${key} was written in a rehearsal, and has survived it`);
    for (const [key, index] of this.#indexes)
      if (index <= (this.#received ?? 0) && !kept.has(key))
        throw new Error(`${key} was received during a rehearsal, and the failover has lost it`);
    this.#indexes.clear();
    this.#rehearsing = this.#received = undefined;
    const discarded = [...this.#rehearsalWrites].filter(key => !this.#reportedUnsaved.has(key));
    for (const key of [...this.#writes.keys(), ...discarded])
      if (!(kept.has(key) || saved.some(text => text?.includes(`"${key}"`))))
        throw new Error(`${key} was lost, and no failback has saved it`);
    this.#world.counts.set('writes kept', kept.size);
    this.#world.counts.set('writes saved', this.#writes.size - kept.size);
  }

  /** A leader renews leases without asking its followers, so one that is cut off counts too. */
  elected({ name, cluster, term }: ModelMember): void {
    const { realTerms } = this.#historyOf(cluster);
    if (realTerms.has(term)) throw new Error(`${name} is the second leader in term ${term}`);
    realTerms.add(term);
    if (isCopyTerm(term) || this.independent !== undefined) return;
    const failover = this.#failover;
    if (cluster === this.#adopted && failover === undefined)
      throw new Error(`${name} was elected in an adopted cluster`);
    if (this.#rehearsing !== undefined) return;
    if (cluster !== failover?.oldSource) this.primary = cluster;
    else if (failover.isFenced) throw new Error(`${name} was elected in a fenced cluster`);
    const rival = this.#world.otherThan(cluster).members.find(({ leading }) => leading);
    if (rival !== undefined && failover === undefined)
      throw new Error(`both clusters have a real leader: ${name} and ${rival.name}`);
  }

  /** A real leader may commit only while the other cluster's log ends with etcd-syncer's entries. */
  committed({ name, cluster, term, log: { commit } }: ModelMember): void {
    if (isCopyTerm(term)) throw new Error(`${name} commits in a copy term`);
    const holders = cluster.members.filter(({ log }) => log.termAt(commit) === term);
    if (holders.length < cluster.members.length / 2)
      throw new Error(`${name} commits an entry that most real members lack`);
    const other = this.#world.otherThan(cluster);
    // An adopted cluster has no entries of etcd-syncer until it is seeded. `elected` guards it.
    if ((this.independent ?? this.#rehearsing) !== undefined || this.#adopted === other) return;
    const { realTerms } = this.#historyOf(other);
    // A leader in a copy term leaves its cluster fenced, because it may commit nothing (see above).
    const led = other.members.filter(
      ({ log: { last } }) => isCopyTerm(last.term) || !realTerms.has(last.term),
    );
    if (led.length <= other.members.length / 2 && this.#failover === undefined)
      throw new Error(`two writable clusters: ${name} commits, and the other is not fenced`);
  }

  submitted(key: string): void {
    if (this.#failover?.requestedAt.size === 0) this.#failover.laterWrites.add(key);
  }

  applied(member: ModelMember, entry: Entry, before: AppliedState): void {
    const { name, cluster, state } = member;
    const { entries } = this.#historyOf(cluster);
    const known = entries.get(entry.index);
    if (known === undefined) entries.set(entry.index, entry);
    else if (known.term !== entry.term || !hasSameEffect(known, entry))
      throw new Error(`a committed entry was replaced: ${name} applied another at ${entry.index}`);
    if (state.store === before.store) return;
    if (state.store.get(PRIMARY_KEY)?.value !== before.store.get(PRIMARY_KEY)?.value)
      this.#records.written(member, before);
    const [row] = state.store.rowsAfter(before.store.revision);
    const write = row?.kv.key.startsWith(WRITE_PREFIX) ? writesOf(state).at(-1) : undefined;
    if (write === undefined) return;
    const { key, revision } = write;
    const { format, commonRevision = 0 } = JSON.parse(
      state.store.get(PROMOTION_KEY)?.value ?? '{}',
    );
    if (cluster === this.independent && key === STRAY_KEY) this.#world.note('stray write', member);
    else if (format === REHEARSAL_KEY_FORMAT) this.#rehearsalWrites.add(key);
    else this.#appliedWrite(member, write);
    if (cluster === (this.#failover?.oldSource ?? this.primary))
      this.#indexes.set(key, entry.index);
    if (commonRevision > 0 && revision <= commonRevision + MIN_SKIPPED_REVISIONS)
      throw new Error(`${name} applied a write before the revisions were skipped`);
  }

  snapshotNeeded({ name }: Host): void {
    if (!this.allowsSnapshots) throw new Error(`a snapshot was needed at ${name}`);
  }

  exited({ name }: Instance, error: SyncerError | undefined, isRequested: boolean): void {
    // An instance without the active one's last entries cannot finish its switchover, and exits.
    const lacksEntries = error?.code === 'SWITCHOVER_UNDER_WAY' && /lacks/.test(error.message);
    if (lacksEntries && this.#world.instances.length > 1) return;
    if (error?.code.startsWith('ADOPTION_') && (this.independent ?? this.#adopted)) return;
    if (isHalfPromoted(error) && this.#failover !== undefined) return;
    if (error === undefined ? isRequested : this.allowsRefusals && error.code !== 'INTERNAL')
      return;
    throw new Error(`${name} exited with ${error?.code}: ${error?.message}`, { cause: error });
  }

  /** A member acknowledges a write when it applies it, so any applied write may be acknowledged. */
  #appliedWrite({ name, cluster }: ModelMember, write: Write): void {
    const { key, revision, previous } = write;
    const known = this.#writes.get(key);
    if (known === undefined) {
      if (this.#succeeded.has(previous) && this.#failover === undefined)
        throw new Error(`a write was lost: ${name} applied ${key} in its place`);
      this.#writes.set(key, write);
      this.#succeeded.add(previous);
    } else if (known.revision !== revision || known.previous !== previous)
      throw new Error(`${name} applied ${key} twice, or at another place in the history`);
    this.#historyOf(cluster).writes.add(key);
    // Replication has continued after the request died with its process, so the request is void.
    const failover = this.#failover;
    const isReplicated = this.#histories.every(({ writes }) => writes.has(key));
    if (isReplicated && failover?.laterWrites.has(key) && failover.oldSource === this.primary)
      this.#failover = undefined;
  }

  #fenceOldSource(): void {
    const failover = this.#failover;
    if (failover === undefined) throw new Error('a failback without a promotion');
    if (failover.oldSource.members.some(({ leading }) => leading))
      throw new Error('a failback overwrites a cluster that has a leader');
    failover.isFenced = true;
  }

  /** Another instance may store the same step later. */
  #fenceUndone(): void {
    const source = this.#failover?.oldSource ?? this.primary;
    if (this.#adopted === this.#world.otherThan(source)) return;
    this.primary = source;
    this.#rehearsing = undefined;
    this.#adopted = this.#world.otherThan(source);
    if (this.#adopted.members.some(({ leading }) => leading))
      throw new Error('an undo overwrites a cluster that has a leader');
  }

  #fenceAdopted(): void {
    this.#adopted = this.#world.otherThan(this.primary);
    this.independent = undefined;
    if (this.#adopted.members.some(({ leading }) => leading))
      throw new Error('an adoption overwrites a cluster that has a leader');
    if (this.#world.countOf('stray write') > 0) throw new Error('an adoption overwrites a write');
  }

  #historyOf(cluster: Cluster): ClusterHistory {
    return this.#histories[cluster === this.#world.clusters[0] ? 0 : 1];
  }
}
