import type { Member } from '../../base/model/changes.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { virtualName } from './standby-cluster.ts';

/*
 * A standby that an undo has fenced looks like a primary that a switchover or failback has fenced,
 * but only the standby may be promoted. So an undo numbers its virtual members with a leading zero,
 * which all releases accept. The snapshot that seeds the standby gives them their usual names.
 */

export function undoName(source: bigint, position: number): string {
  return `${virtualName(source, 0)}${position}`;
}

/** True if an undo has added these virtual members, and has not seeded any member that lists them. */
export function hasUndoMark(listed: readonly Member[]): boolean {
  const named = listed.filter(isVirtual);
  return named.length > 0 && named.every(({ name }) => /-0\d+$/.test(name));
}
