import type { ByteString } from './bytes.ts';

/*
 * The types that all other folders share: keys, leases, users and their changes, as etcd has them. Pure:
 * types and small helpers, no file, socket or clock. It imports no other folder.
 */

/** The newest record of a live key. Revisions and version are safe integers. */
export interface KeyRecord {
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: bigint;
  readonly value: Uint8Array;
}

/** A record without its value: all that most decisions need. */
export type KeyHead = Omit<KeyRecord, 'value'>;

/** TTLs in seconds. `remainingTtl` is 0 when no checkpoint was taken. */
export interface LeaseRecord {
  readonly ttl: number;
  readonly remainingTtl: number;
}

export interface User {
  readonly name: ByteString;
  /** The stored bcrypt string; empty = no password; 'unknown' when only members know it (3.4 sources). */
  readonly password: Uint8Array | 'unknown';
  /** Sorted bytewise. */
  readonly roles: readonly ByteString[];
  /** undefined = record without options (users made before 3.4). */
  readonly noPassword: boolean | undefined;
}

export interface Role {
  readonly name: ByteString;
  /** In etcd's own order, duplicates included. */
  readonly permissions: readonly Permission[];
}

/** Immutable: every mutation makes a new one, so that an older reader keeps its view. */
export interface AuthState {
  readonly enabled: boolean;
  readonly revision: number;
  readonly users: ReadonlyMap<ByteString, User>;
  readonly roles: ReadonlyMap<ByteString, Role>;
}

/** NONE 0 (3.4 stores it), NOSPACE 1, CORRUPT 2. */
export interface Alarm {
  readonly memberId: bigint;
  readonly type: number;
}

/** Alarms, and which applier a 3.4/3.5 member runs that saw them being raised (EtcdServer.applyV3 in those lines). */
export interface AlarmState {
  readonly alarms: readonly Alarm[];
  readonly runtimeApplier: 'normal' | 'capped' | 'corrupt';
}

export interface Member {
  readonly id: bigint;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

/** Immutable, like AuthState. `removed` holds IDs that may never come back. */
export interface MembershipState {
  readonly members: ReadonlyMap<bigint, Member>;
  readonly removed: ReadonlySet<bigint>;
  /** '' until the cluster has agreed on one. */
  readonly clusterVersion: string;
}

/**
 * The state after the entries resolved so far, as `applyEntry` reads it. Synchronous by design: apply is pure and
 * sequential.
 */
export interface StateReader {
  /** Current revision; 1 on an empty store. */
  readonly revision: number;
  /** -1 = never compacted; 0 is a different, legal state. */
  readonly compactRevision: number;
  readonly auth: AuthState;
  readonly alarms: AlarmState;
  readonly membership: MembershipState;
  getKey(key: ByteString): KeyRecord | undefined;
  /** A key without its value, which would have to be copied. */
  getKeyHead(key: ByteString): KeyHead | undefined;
  /** Live keys in [start, end) ascending by bytes; `end` undefined = to the last key. */
  scanKeys(
    start: ByteString,
    end: ByteString | undefined,
  ): Iterable<readonly [ByteString, KeyRecord]>;
  /** Live keys of a range without their records, which a delete does not need. */
  liveKeys(start: ByteString, end: ByteString | undefined): readonly ByteString[];
  getLease(id: bigint): LeaseRecord | undefined;
  /**
   * True when the lessor's map binds the key to the lease. A record can name a lease that is long gone; its key is then
   * bound to nothing.
   */
  isAttached(id: bigint, key: ByteString): boolean;
  /** Keys attached to the lease, ascending by bytes (the lessor's map, not the records' lease fields). */
  scanAttachments(id: bigint): Iterable<ByteString>;
  /** The live keys attached to the lease, ascending by bytes. */
  liveKeysOf(id: bigint): readonly ByteString[];
}

/**
 * One change to the state, in execution order. `put` and `delete` also take the key off `previousLease`, and `put`
 * binds it to the lease of its record (mvcc storeTxnWrite). `delete-keys` stands for very many deletes, ascending by
 * bytes: an entry can delete a million keys, and all code that handles them shares this one list.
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
      /** The lease that all the keys were bound to; undefined = each may have had any lease. */
      readonly previousLease?: bigint;
    }
  | { readonly kind: 'revision'; readonly revision: number }
  | { readonly kind: 'compact'; readonly revision: number }
  | { readonly kind: 'lease-grant'; readonly id: bigint; readonly ttl: number }
  | { readonly kind: 'lease-revoke'; readonly id: bigint }
  /** The lease was revoked and granted anew under its ID, and the source could tell only the new TTL, in seconds. */
  | { readonly kind: 'lease-ttl'; readonly id: bigint; readonly ttl: number }
  | { readonly kind: 'lease-checkpoint'; readonly id: bigint; readonly remainingTtl: number }
  | { readonly kind: 'auth'; readonly auth: AuthState; readonly mutation: AuthMutation }
  | { readonly kind: 'alarms'; readonly alarms: AlarmState }
  | { readonly kind: 'membership'; readonly membership: MembershipState };

/** The change that an auth entry made, to be repeated at the destination. Passwords are masked by `describe`. */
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
 * The result of applying an entry. `refused` changed nothing (reason is etcd's error in a few words); `none` is an
 * entry that changes nothing by nature; `left-out` changed keys of the v2 API, which are not replicated; `ambiguous`
 * names the possible readings, and the changes are those of a member that did not propose the entry.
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
   * The compact form of a single DeleteRange whose changes are exactly its keys, for destinations that can't take
   * them one by one.
   */
  readonly range?: { readonly start: ByteString; readonly end: ByteString | undefined };
  /**
   * The possible results of an ambiguous entry, the chosen one first. Each is named after the first reading that gives
   * it; a reading that ends in a crash is left out.
   */
  readonly alternatives?: readonly Alternative[];
}

/** The result of an entry under one reading. */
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
