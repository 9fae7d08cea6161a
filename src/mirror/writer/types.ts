import type { ByteString } from '../../base/model/bytes.ts';
import type { AuthMutation, AuthState } from '../../base/model/changes.ts';
import type { Position, SourceEntry } from '../../base/model/position.ts';

/** A change to make at the destination. Keys are already filtered and renamed. */
export type Effect =
  | {
      readonly kind: 'put';
      readonly key: ByteString;
      readonly value: Uint8Array;
      readonly lease: bigint;
      /**
       * Set if the destination's own clients may write the same keys: the lease that the replicated
       * key should have before the change. A key on another lease is theirs, and is left alone.
       */
      readonly expectedLease?: bigint;
    }
  | { readonly kind: 'delete'; readonly key: ByteString; readonly expectedLease?: bigint }
  /** The compact form of a large number of deletes. */
  | {
      readonly kind: 'delete-keys';
      readonly keys: readonly ByteString[];
      readonly expectedLease?: bigint;
    }
  | { readonly kind: 'lease-grant'; readonly id: bigint; readonly ttl: number }
  | { readonly kind: 'lease-revoke'; readonly id: bigint }
  | { readonly kind: 'compact'; readonly revision: number }
  | ({ readonly kind: 'auth' } & AuthEffect);

/** A change to users and roles, with their resulting state at the source. */
export interface AuthEffect {
  readonly mutation: AuthMutation;
  /** Before the entry. Its permissions are not renamed. */
  readonly before?: AuthState;
  readonly after?: AuthState;
}

/** The effects of one entry, with the source's revision after it. */
export interface EntryEffects {
  readonly position: Position;
  readonly revision: number;
  readonly effects: readonly Effect[];
  /** The entry as it appears in the source's log, if known. */
  readonly entry?: SourceEntry | undefined;
  /**
   * The destination range of a single DeleteRange. Set only if `effects` consists of exactly the
   * deletes in that range.
   */
  readonly range?: { readonly start: ByteString; readonly end: ByteString | undefined };
}
