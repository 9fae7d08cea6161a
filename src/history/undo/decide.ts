import type { SyncerError } from '../../base/errors/errors.ts';
import type { KeyRecord } from '../../base/model/changes.ts';
import { digestOf, type PlannedKey, type UndoPlan } from './plan.ts';

/**
 * - restore, revert, delete: the key is missing, has another value or should not exist, and is written.
 * - undone: the key already is as it was before the writes.
 * - changed, lease-ended, leased, lock: the key is left alone.
 * - expired: a Kubernetes Event whose lease has ended, so it would be gone anyway.
 * - unused-key: the API server may be unable to read the object, so it is not written.
 * - deleted-again: the object was written, but Kubernetes has not let it stay.
 * - terminating, unreadable: Kubernetes would, or might, delete the object again, so it is not written.
 * - refused: the cluster has refused to read or write it.
 */
export const ACTIONS = [
  'restore',
  'revert',
  'delete',
  'undone',
  'changed',
  'lease-ended',
  'refused',
  'terminating',
  'unreadable',
  'leased',
  'lock',
  'unused-key',
  'deleted-again',
  'expired',
] as const;
export type Action = (typeof ACTIONS)[number];

export interface KeyAction {
  readonly planned: PlannedKey;
  action: Action;
  /** The key's revision when it was checked, which guards its write, and then that of the write. 0 if it did not exist. */
  modRevision: number;
  /** True if it is written only because of `Overrides.overwriteChanged`. */
  overwrites: boolean;
  /** Why it is left alone, if the action does not say. */
  reason: string | undefined;
  refusal: SyncerError | undefined;
}

export interface Overrides {
  readonly overwriteChanged?: boolean | undefined;
  /** For a lease that has ended: none, or the same ID with its own TTL or with one in seconds. */
  readonly endedLeases?: 'detach' | 'regrant' | number | undefined;
  readonly allowUnusedKeys?: boolean | undefined;
}

export type LiveRecord = Pick<KeyRecord, 'modRevision' | 'lease' | 'value'>;

export function isWrite(action: Action): boolean {
  return action === 'restore' || action === 'revert' || action === 'delete';
}

/** True if the key is not written, although it should be as before the writes. A lock belongs to its holder. */
export function isSkip(action: Action): boolean {
  return !(isWrite(action) || ['undone', 'lock', 'deleted-again', 'expired'].includes(action));
}

/**
 * Decides by values and leases instead of revisions, which differ in a mirror, and after a later
 * write has been undone. It does not consider whether the old lease still exists.
 */
export function decide(
  { before, after, laterRevision, obstacle, conflict }: PlannedKey,
  live: LiveRecord | undefined,
  plan: Pick<UndoPlan, 'oldValue'>,
  { overwriteChanged = false, endedLeases }: Overrides,
): Action {
  if (live === undefined || before === undefined) {
    if (live === before) return 'undone';
  } else {
    const hasLease = live.lease === before.lease || (endedLeases === 'detach' && live.lease === 0n);
    if (hasLease && plan.oldValue(before).equals(live.value)) return obstacle?.action ?? 'undone';
  }
  const isAsAfter =
    live && after
      ? live.lease === after.lease && digestOf(live.value) === after.digest
      : live === after && laterRevision === 0;
  if ((!isAsAfter || conflict !== undefined) && !overwriteChanged) return 'changed';
  if (obstacle !== undefined) return obstacle.action;
  if (before === undefined) return 'delete';
  return live === undefined ? 'restore' : 'revert';
}
