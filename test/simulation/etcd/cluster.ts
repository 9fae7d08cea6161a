import { EMPTY_BYTES } from '../../../src/base/model/bytes.ts';
import type { Member } from '../../../src/base/model/changes.ts';
import type { Position } from '../../../src/base/model/position.ts';
import {
  ConfChangeType,
  encodeAddition,
  encodeConfChange,
} from '../../../src/etcd/wire/conf-change.ts';
import { EntryType } from '../../../src/etcd/wire/types.ts';
import { type AppliedState, CLUSTER_VERSION, EMPTY_STATE } from './applied-state.ts';
import { applyEntry } from './apply.ts';
import type { Environment } from './environment.ts';
import { ModelMember, peerUrlOf } from './member.ts';
import { MemberStorage } from './member-storage.ts';
import { membershipOf } from './membership.ts';
import { RaftRequest } from './wire/raft-request.ts';

/** The IDs of virtual members follow the cluster's ID at this distance. Those of real ones at 1. */
const FIRST_VIRTUAL_NUMBER = 16;

/** In the model, they differ only in whether --force-new-cluster removes a learner that is in the last snapshot. */
export const RELEASES = { keepsLearner: '3.6.5', removesLearner: '3.6.14' } as const;

interface ClusterOptions {
  readonly name: string;
  readonly id: bigint;
  readonly hasPreVote?: boolean;
  /** --snapshot-count. By default, a member never discards entries. */
  readonly snapshotCount?: number;
  /** --snapshot-catchup-entries. */
  readonly catchUpEntries?: number;
}

interface FoundingOptions {
  /** The peer URLs of further voters, which etcd-syncer plays. */
  readonly virtualUrls?: readonly string[];
  /** Starts from a snapshot at this position, instead of a log that begins with the members. */
  readonly base?: Position | undefined;
}

interface RestoreOptions {
  /** --bump-revision. etcdutl accepts it only together with --mark-compacted. */
  readonly bumpRevision?: number | undefined;
  /** As with another --initial-cluster-token, which changes the member IDs too. */
  readonly newClusterId?: bigint | undefined;
}

/** The data directories of all members at one moment. */
export interface ClusterImage {
  readonly id: bigint;
  readonly storages: ReadonlyMap<ModelMember, MemberStorage>;
}

/**
 * An etcd cluster, and what an operator does to it with etcd's own tools. A method that replaces
 * data directories kills the members and starts them again. They remain the same hosts.
 */
export class ModelCluster {
  readonly environment: Environment;
  readonly name: string;
  id: bigint;
  readonly hasPreVote: boolean;
  readonly snapshotCount: number;
  readonly catchUpEntries: number;
  /** What every member runs. */
  release: string = RELEASES.removesLearner;
  /** True if its metrics report a watch of a client that is not simulated. */
  hasWatches = false;
  /** Counts how often its data directories have been replaced. */
  era = 0;
  /** The real members. */
  readonly members: ModelMember[] = [];

  constructor(environment: Environment, options: ClusterOptions) {
    this.environment = environment;
    this.name = options.name;
    this.id = options.id;
    this.hasPreVote = options.hasPreVote ?? true;
    this.snapshotCount = options.snapshotCount ?? Infinity;
    this.catchUpEntries = options.catchUpEntries ?? 0;
  }

  /** The real member that leads in the highest term. */
  get leader(): ModelMember | undefined {
    return this.members.filter(({ leading }) => leading).sort((a, b) => b.term - a.term)[0];
  }

  /** The response to /version. */
  get versionJson(): string {
    return JSON.stringify({ etcdserver: this.release, etcdcluster: CLUSTER_VERSION });
  }

  /** Starts the first members, at the hosts `${name}1` and so on. */
  found(size: number, { virtualUrls = [], base }: FoundingOptions = {}): void {
    const real = this.#describe(Array.from({ length: size }, (_, i) => `${this.name}${i + 1}`));
    const virtual = virtualUrls.map((url, i) =>
      voter(this.id + BigInt(FIRST_VIRTUAL_NUMBER + i), `virtual-${i}`, url),
    );
    const all = [...real, ...virtual];
    for (const { id, name } of real) {
      const storage = base ? restored(id, all, EMPTY_STATE, base) : bootstrapped(id, all);
      this.members.push(new ModelMember(this, name, storage));
    }
    for (const member of this.members) member.start();
  }

  /** Starts a member that has been added, at the host `name`, with the data of one that lists it. */
  join(id: bigint, name: string): ModelMember {
    const donor = this.members.find(({ membership }) => membership.members.has(id));
    if (donor === undefined) throw new Error(`${name} has not been added`);
    const storage = new MemberStorage(id, donor.appliedPosition, donor.state);
    const member = new ModelMember(this, name, storage);
    this.members.push(member);
    member.start();
    return member;
  }

  /** Stops a member for good. It does not change the member list. */
  retire(member: ModelMember): void {
    if (member.isUp) member.crash();
    this.members.splice(this.members.indexOf(member), 1);
  }

  /** `etcdctl snapshot save` at the member that has applied most. */
  backup(): AppliedState {
    return this.members.reduce((a, b) => (b.applied > a.applied ? b : a)).state;
  }

  /** `etcdutl snapshot restore` at every member. */
  restore(backup: AppliedState, { bumpRevision, newClusterId }: RestoreOptions = {}): void {
    const state = bumpRevision ? { ...backup, store: backup.store.bump(bumpRevision) } : backup;
    const base = { index: this.members.length, term: 1 };
    this.#rebuild(newClusterId, (id, all) => restored(id, all, state, base));
  }

  /** Starts every member again with an empty data directory. */
  wipe({ newClusterId }: Pick<RestoreOptions, 'newClusterId'> = {}): void {
    this.#rebuild(newClusterId, bootstrapped);
  }

  /** Restarts one member with --force-new-cluster, and retires the others. */
  forceNewCluster(survivor: ModelMember): void {
    const storage = survivor.storage.copy();
    const { log, syncedCommit } = storage;
    const applied = Math.max(survivor.applied, storage.snapshot.index);
    log.truncate(Math.max(syncedCommit, applied));
    const { membership } = log
      .slice(storage.snapshot.index)
      .reduce((state, entry) => applyEntry(state, entry).state, storage.snapshot.state);
    const overlooked =
      this.release === RELEASES.keepsLearner ? storage.snapshot.state.membership.learners : [];
    const stays = (id: bigint): boolean =>
      id === survivor.id || (overlooked.includes(id) && membership.learners.includes(id));
    const others = [...membership.members.keys()].filter(id => !stays(id));
    storage.force(others.map(removal));
    this.#restartWith({ id: this.id, storages: new Map([[survivor, storage]]) });
  }

  /** Takes a snapshot of every member's disk. */
  image(): ClusterImage {
    const storages = this.members.map(member => [member, member.storage.copy()] as const);
    return { id: this.id, storages: new Map(storages) };
  }

  rollBack({ id, storages }: ClusterImage): void {
    const copies = [...storages].map(([member, storage]) => [member, storage.copy()] as const);
    this.#restartWith({ id, storages: new Map(copies) });
  }

  #describe(names: readonly string[]): Member[] {
    return names.map((name, i) => voter(this.id + BigInt(i + 1), name, peerUrlOf(name)));
  }

  #rebuild(
    newId: bigint | undefined,
    create: (id: bigint, all: readonly Member[]) => MemberStorage,
  ): void {
    this.id = newId ?? this.id;
    const all = this.#describe(this.members.map(({ name }) => name));
    const storages = all.map(
      ({ id }, i) => [this.members[i] as ModelMember, create(id, all)] as const,
    );
    this.#restartWith({ id: this.id, storages: new Map(storages) });
  }

  #restartWith({ id, storages }: ClusterImage): void {
    for (const member of [...this.members]) this.retire(member);
    this.id = id;
    this.era += 1;
    this.members.push(...storages.keys());
    for (const [member, storage] of storages) member.replaceStorage(storage);
    for (const member of this.members) member.start();
  }
}

function voter(id: bigint, name: string, peerUrl: string): Member {
  return { id, name, peerUrls: [peerUrl], clientUrls: [], isLearner: false };
}

/** RawNode.Bootstrap. In etcd, the first leader adds the cluster version a moment later. */
function bootstrapped(id: bigint, all: readonly Member[]): MemberStorage {
  const storage = new MemberStorage(id, { index: 0, term: 0 }, EMPTY_STATE);
  const version = RaftRequest.encode({ clusterVersion: { version: CLUSTER_VERSION } });
  storage.force([
    ...all.map(member => ({ type: EntryType.ConfChange, data: encodeAddition(member, 0n) })),
    { type: EntryType.Normal, data: version },
  ]);
  return storage;
}

function restored(
  id: bigint,
  all: readonly Member[],
  state: AppliedState,
  base: Position,
): MemberStorage {
  return new MemberStorage(id, base, { ...state, membership: membershipOf(all, new Set()) });
}

function removal(nodeId: bigint): { type: number; data: Uint8Array } {
  const change = { id: 0n, type: ConfChangeType.RemoveNode, nodeId, context: EMPTY_BYTES };
  return { type: EntryType.ConfChange, data: encodeConfChange(change) };
}
