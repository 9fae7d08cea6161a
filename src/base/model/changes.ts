import type { ByteString } from './bytes.ts';

/*
 * etcd's data model, shared by all other folders: keys, leases, users and the changes to them. The
 * model is pure: it uses no files, sockets or clocks.
 *
 * A raft log holds requests, not results, so etcd-syncer "resolves" each entry: it executes the
 * request against its own copy of the source's data (`StateReader`) to get the changes (`Applied`).
 * Members can disagree on a result, for example if their versions differ. Each way in which a
 * member could have applied the entry is called a "reading", in the sense of an interpretation.
 */

/** The latest record of a live key. Revisions and version are safe integers. */
export interface KeyRecord {
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: bigint;
  readonly value: Uint8Array;
}

/** A record without its value, which is enough for most decisions. */
export type KeyHead = Omit<KeyRecord, 'value'>;

/** TTLs are in seconds. `remainingTtl` is 0 if the lease has never been checkpointed. */
export interface LeaseRecord {
  readonly ttl: number;
  readonly remainingTtl: number;
}

export interface User {
  readonly name: ByteString;
  /**
   * The stored bcrypt hash, or empty if the user has no password. 'unknown' if the hash is not
   * available: the user was read through the client API, or a plaintext password in a 3.4 log could
   * not be hashed.
   */
  readonly password: Uint8Array | 'unknown';
  /** Sorted bytewise. */
  readonly roles: readonly ByteString[];
  /** Undefined if the record has no options, as for users created before etcd 3.4. */
  readonly noPassword: boolean | undefined;
}

export interface Role {
  readonly name: ByteString;
  /** In etcd's own order, duplicates included. */
  readonly permissions: readonly Permission[];
  /** Set only by renaming, if it has dropped all of the role's permissions. */
  readonly hasOnlyOtherKeys?: true;
}

/** Immutable. Every mutation creates a new state, so earlier readers keep a consistent view. */
export interface AuthState {
  readonly enabled: boolean;
  readonly revision: number;
  readonly users: ReadonlyMap<ByteString, User>;
  readonly roles: ReadonlyMap<ByteString, Role>;
}

/** `type` is 0 for NONE (which etcd 3.4 stores), 1 for NOSPACE or 2 for CORRUPT. */
export interface Alarm {
  readonly memberId: bigint;
  readonly type: number;
}

/**
 * The active alarms, and which applier a 3.4 or 3.5 member uses if it was running when they were
 * raised (EtcdServer.applyV3 in those versions). The applier decides which requests the member
 * rejects: `capped` is installed by NOSPACE, and `corrupt` by CORRUPT.
 */
export interface AlarmState {
  readonly alarms: readonly Alarm[];
  readonly runtimeApplier: 'normal' | 'capped' | 'corrupt';
}

/** The names of replica mode's virtual members begin with this. */
export const VIRTUAL_NAME_PREFIX = 'etcd-syncer-of-';

export interface Member {
  readonly id: bigint;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

/** Immutable, like AuthState. `removed` holds the member IDs that can never rejoin. */
export interface MembershipState {
  readonly members: ReadonlyMap<bigint, Member>;
  readonly removed: ReadonlySet<bigint>;
  /** Empty until the members have agreed on a version. */
  readonly clusterVersion: string;
}

/**
 * The state after all entries resolved so far, as `applyEntry` reads it. It is synchronous because
 * applying entries is pure and sequential.
 */
export interface StateReader {
  /** Current revision; 1 on an empty store. */
  readonly revision: number;
  /** -1 if the store was never compacted. 0 is a distinct, valid state. */
  readonly compactRevision: number;
  readonly auth: AuthState;
  readonly alarms: AlarmState;
  readonly membership: MembershipState;
  getKey(key: ByteString): KeyRecord | undefined;
  /** Like `getKey`, but avoids copying the value. */
  getKeyHead(key: ByteString): KeyHead | undefined;
  /**
   * Yields the live keys in [start, end) in byte order. An undefined `end` means no upper bound.
   */
  scanKeys(
    start: ByteString,
    end: ByteString | undefined,
  ): Iterable<readonly [ByteString, KeyRecord]>;
  /**
   * Returns the live keys in a range without reading their records, which a delete does not need.
   */
  liveKeys(start: ByteString, end: ByteString | undefined): readonly ByteString[];
  getLease(id: bigint): LeaseRecord | undefined;
  /**
   * True if the lessor's map attaches the key to the lease. A record can name a lease that no
   * longer exists, in which case the key is attached to nothing.
   */
  isAttached(id: bigint, key: ByteString): boolean;
  /**
   * Yields the keys attached to the lease in byte order, according to the lessor's map rather than
   * the records' lease fields.
   */
  scanAttachments(id: bigint): Iterable<ByteString>;
  /** Returns the live keys attached to the lease, in byte order. */
  liveKeysOf(id: bigint): readonly ByteString[];
}

/**
 * One change to the state. Changes are listed in execution order.
 *
 * `put` and `delete` also detach the key from `previousLease`, and `put` attaches it to the lease
 * in its record (mvcc storeTxnWrite). `delete-keys` is a bulk delete in byte order: one entry can
 * delete a million keys, so all consumers share this one list.
 */
export type Change =
  | {
      readonly kind: 'put';
      readonly key: ByteString;
      readonly record: KeyRecord;
      readonly previousLease: bigint;
    }
  | { readonly kind: 'delete'; readonly key: ByteString; readonly previousLease: bigint }
  | {
      readonly kind: 'delete-keys';
      readonly keys: readonly ByteString[];
      /** The lease that all the keys were attached to; undefined if each may have had any lease. */
      readonly previousLease?: bigint;
    }
  | { readonly kind: 'revision'; readonly revision: number }
  | { readonly kind: 'compact'; readonly revision: number }
  | { readonly kind: 'lease-grant'; readonly id: bigint; readonly ttl: number }
  | { readonly kind: 'lease-revoke'; readonly id: bigint }
  /**
   * The lease was revoked and granted again with the same ID, and the source can report only the
   * new TTL, in seconds.
   */
  | { readonly kind: 'lease-ttl'; readonly id: bigint; readonly ttl: number }
  | { readonly kind: 'lease-checkpoint'; readonly id: bigint; readonly remainingTtl: number }
  | { readonly kind: 'auth'; readonly auth: AuthState; readonly mutation: AuthMutation }
  | { readonly kind: 'alarms'; readonly alarms: AlarmState }
  | { readonly kind: 'membership'; readonly membership: MembershipState };

/**
 * The change that an auth entry made, in a form that can be replayed at the destination. It can
 * hold a password hash, so mask it before printing.
 */
export type AuthMutation =
  | { readonly kind: 'enable' }
  | { readonly kind: 'disable' }
  | { readonly kind: 'user-add'; readonly user: User }
  | { readonly kind: 'user-delete'; readonly name: ByteString }
  | { readonly kind: 'user-change-password'; readonly user: User }
  | { readonly kind: 'user-grant-role'; readonly user: ByteString; readonly role: ByteString }
  | { readonly kind: 'user-revoke-role'; readonly user: ByteString; readonly role: ByteString }
  | { readonly kind: 'role-add'; readonly name: ByteString }
  | { readonly kind: 'role-delete'; readonly name: ByteString }
  | {
      readonly kind: 'role-grant-permission';
      readonly name: ByteString;
      readonly permission: Permission;
    }
  | {
      readonly kind: 'role-revoke-permission';
      readonly name: ByteString;
      readonly key: ByteString;
      readonly rangeEnd: ByteString;
    };

/**
 * The result of applying an entry.
 * - `refused`: etcd rejected it and nothing changed. `reason` summarizes etcd's error.
 * - `none`: entries of this type change nothing.
 * - `left-out`: it changed v2 API keys, which are not replicated.
 * - `ambiguous`: members may disagree. `readings` names the possible interpretations, and `taken`
 *   the one that the changes follow: by default, that of a member that did not propose the entry.
 */
export type Outcome =
  | { readonly kind: 'applied' }
  | { readonly kind: 'refused'; readonly reason: string }
  | { readonly kind: 'none' }
  | { readonly kind: 'left-out' }
  | { readonly kind: 'ambiguous'; readonly readings: readonly string[]; readonly taken: string };

export interface Applied {
  readonly outcome: Outcome;
  readonly changes: readonly Change[];
  /**
   * Set if the changes are exactly the deletes of one DeleteRange. The destination can then be sent
   * the range when there are too many keys to delete individually.
   */
  readonly range?: { readonly start: ByteString; readonly end: ByteString | undefined };
  /**
   * The possible results of an ambiguous entry, with the chosen one first. Each is named after the
   * first reading that produces it. Readings that would crash the member are omitted.
   */
  readonly alternatives?: readonly Alternative[];
  /** Set if the entry may have deleted something, but the primary could not be asked. */
  readonly doubt?: string;
}

/**
 * The result of an entry under one reading, which is one way that a member could have applied it.
 */
export interface Alternative {
  readonly reading: string;
  readonly applied: Applied;
}

export interface Permission {
  /** 0 READ, 1 WRITE, 2 READWRITE. */
  readonly permType: number;
  readonly key: ByteString;
  readonly rangeEnd: ByteString;
}
