import type { Member } from './changes.ts';

/* Recognizes the members of a standby that etcd-syncer impersonates in replica mode. */

/**
 * Matches the name that a virtual member gets when the standby is seeded, that is, when it installs
 * its first snapshot from etcd-syncer. The name contains the source's cluster ID.
 */
export const VIRTUAL_NAME = /^etcd-syncer-of-([0-9a-f]{1,16})-\d+(?:-promoting)?$/;
/**
 * A virtual member that is added to a growing standby has these upper 40 bits in its ID. They identify
 * it if etcd 3.5 forgets its name, and sort it last, so that the same virtual member keeps leading.
 * The other bits are random, because etcd never accepts a removed ID again.
 */
export const ADDED_ID_PREFIX = 0xff_ffff_e7cdn;
export const ADDED_ID_BITS = 24n;

/** Returns true if a member has the name or the ID of a virtual member. */
export function isVirtual({ id = 0n, name }: Pick<Member, 'name'> & Partial<Member>): boolean {
  return VIRTUAL_NAME.test(name) || isAddedVirtual({ id });
}

export function isAddedVirtual({ id }: Pick<Member, 'id'>): boolean {
  return id >> ADDED_ID_BITS === ADDED_ID_PREFIX;
}
