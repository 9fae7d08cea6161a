import type { ByteString } from '../../base/model/bytes.ts';
import type { AuthMutation, AuthState } from '../../base/model/changes.ts';
import type { Position, SourceKind, Step } from '../../base/model/position.ts';

/** A change to be made at the destination. Keys are the destination's: filtered, with the prefix renamed. */
export type Effect =
  | {
      readonly kind: 'put';
      readonly key: ByteString;
      readonly value: Uint8Array;
      readonly lease: bigint;
      /** See KeyOp. */
      readonly was?: bigint;
    }
  | { readonly kind: 'delete'; readonly key: ByteString; readonly was?: bigint }
  /** Very many deletes. */
  | {
      readonly kind: 'delete-keys';
      readonly keys: readonly ByteString[];
      readonly was?: bigint;
    }
  | { readonly kind: 'lease-grant'; readonly id: bigint; readonly ttl: number }
  | { readonly kind: 'lease-revoke'; readonly id: bigint }
  | { readonly kind: 'compact'; readonly revision: number }
  | ({ readonly kind: 'auth' } & AuthEffect);

/** A change of users and roles, and their state at the source after it. */
export interface AuthEffect {
  readonly mutation: AuthMutation;
  readonly after?: AuthState;
}

/** The effects of one entry, with the source's revision after it. */
export interface EntryEffects {
  readonly position: Position;
  readonly revision: number;
  readonly effects: readonly Effect[];
  /** The entry as it is in the source's log; undefined = not known. */
  readonly entry?: Step | undefined;
  /** The destination's keys of a single DeleteRange; set only when `effects` is exactly the deletes in it. */
  readonly range?: { readonly start: ByteString; readonly end: ByteString | undefined };
}

/** The value of the checkpoint key. */
export interface Checkpoint {
  readonly clusterId: bigint;
  /** The kind of source that `index` and `term` belong to; undefined = raft. */
  readonly source?: SourceKind | undefined;
  readonly index: number;
  readonly term: number;
  /** Source revision after `index`. */
  readonly revision: number;
  /** Names the process that wrote it; a claim at start changes it, so that late requests of an older process fail. */
  readonly writer: string;
  /** The last entry up to `index` that is known by an ID of its own: see entryId. It tells the histories of a source apart. */
  readonly known?: KnownEntry | undefined;
  /** Parts of the next entry with effects that are already there, when one entry had to be split. */
  readonly partsDone: number;
  /** Set while the next entry with effects changes users and roles: that may be half done, all keys are whole. */
  readonly isChangingAuth?: true | undefined;
  /**
   * Set while the destination stands at no single revision: it is being brought to a snapshot, or, with an index not beyond
   * the checkpoint's, something may be missing and everything has to be compared.
   */
  readonly seeding?: Seeding | undefined;
  /** Set once the destination was cut over to: nobody replicates into it any more. */
  readonly promoted?: Promoted | undefined;
  /** Hash of the filter that the destination was written with: see filterMark. */
  readonly filter?: string | undefined;
  /** True when users and roles were not replicated: those of the destination have nothing to do with the position. */
  readonly skipsAuth?: boolean | undefined;
  /** True when our keys were merged with those of others: keys that the source lacks may be theirs. */
  readonly keepsForeign?: boolean | undefined;
  /** Which history of the source is followed: see judgeHistory. undefined = the first one. */
  readonly history?: number | undefined;
  /** The reason why replication is halted: the source has, or may have, another history than the destination holds. */
  readonly diverged?: string | undefined;
  /** The cluster that is now followed in place of this one. */
  readonly successor?: bigint | undefined;
  /** A learner of ours that was in the source's log up to here: see expectFormerSeat. It tells the histories of a source apart. */
  readonly seat?: bigint | undefined;
  /** Clusters whose changes the source gets through other etcd-syncers: see upstreamOf. */
  readonly upstream?: readonly bigint[] | undefined;
}

export interface KnownEntry {
  readonly index: number;
  readonly id: bigint;
}

/** The record that replication has ended for good, and of the promotion's progress. */
export interface Promoted {
  /** When it ended, as Unix time in milliseconds. */
  readonly atMs: number;
  /** Everything that the source acknowledged until the seat was given up is here; false until that is known. */
  readonly isComplete: boolean;
  /** The highest revision that the source may have given out, as far as is known. */
  readonly highestRevision: number;
  /**
   * When clients were let in, as Unix time in milliseconds; undefined = not yet. The lifetimes of leases begin then.
   */
  readonly openMs: number | undefined;
  /** A lease granted when clients were let in, which tells how long ago that was; undefined = none was granted yet. */
  readonly witness?: bigint | undefined;
  /** The destination's revision is raised above this before clients are let in; undefined = left as it is. */
  readonly bumpTo: number | undefined;
  /** Seconds that a lease is given beyond its TTL, for its owner to find the way here. */
  readonly leaseGrace: number;
  /** Seconds in which leases may be made anew before clients come; undefined = not noted, the default holds. */
  readonly leaseLimit?: number | undefined;
  /** Leases that nobody refreshed in time are revoked. */
  readonly areLeasesSettled: boolean;
}

/** How far the destination is on its way from the checkpoint's position to that of a snapshot. */
export interface Seeding {
  readonly index: number;
  readonly term: number;
  /** Keys of the destination up to this one are as in the snapshot; '' = none yet. */
  readonly reached: ByteString;
  /** The base of the comparison: the state at the checkpoint, or the keys read from the destination. */
  readonly base: 'state' | 'destination';
}

/** A held change of users or roles, in its stored form. */
export interface HeldItem {
  readonly code: 'AUTH_HELD' | 'AUTH_PASSWORD_UNKNOWN';
  readonly what: string;
  readonly subject: string;
  readonly since: string;
}
