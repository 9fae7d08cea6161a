import { type AuthStore, NEW_AUTH_STORE } from './auth/store.ts';
import { type Membership, membershipOf } from './membership.ts';
import { ALL_KEYS, Store } from './store/store.ts';
import type { Alarm } from './wire/admin.ts';
import type { Lease } from './wire/lease.ts';

export const CLUSTER_VERSION = '3.6.0';

/** What a member has applied. It is never modified, so a reference to it is a backup. */
export interface AppliedState {
  readonly membership: Membership;
  readonly store: Store;
  readonly leases: ReadonlyMap<bigint, Lease>;
  readonly alarms: readonly Alarm[];
  readonly auth: AuthStore;
}

export const EMPTY_STATE: AppliedState = {
  membership: membershipOf([], new Set()),
  store: Store.EMPTY,
  leases: new Map(),
  alarms: [],
  auth: NEW_AUTH_STORE,
};

/** Returns the value of each key that exists, in the order of the keys. */
export function liveValues({ store }: AppliedState): Map<string, string> {
  return new Map(store.range(ALL_KEYS).map(({ key, value }) => [key, value]));
}
