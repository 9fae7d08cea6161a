import { isNamespace } from '../kubernetes.ts';
import type { KeyAction } from './decide.ts';
import type { PlannedKey } from './plan.ts';

/* The order in which an undo writes Kubernetes objects. Pure. */

/**
 * Moves each owner ahead of its dependents, which the garbage collector would otherwise delete. An
 * owner that has adopted an object is younger than it. Everything else keeps its order.
 */
export function ownersFirst(keys: readonly PlannedKey[]): PlannedKey[] {
  const byUid = new Map(keys.flatMap(each => (each.before?.uid ? [[each.before.uid, each]] : [])));
  const ordered = new Set<PlannedKey>();
  const visited = new Set<PlannedKey>();
  // Not recursive, because a chain of owners can have any length.
  const pending = keys.toReversed();
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    if (visited.has(next)) {
      ordered.add(next);
      continue;
    }
    visited.add(next);
    const owners = (next.before?.owners ?? []).flatMap(({ uid }) => byUid.get(uid) ?? []);
    pending.push(next, ...owners.filter(owner => !visited.has(owner)));
  }
  return [...ordered];
}

/**
 * A namespace comes back last, because until then no controller can create a rival of an object
 * that is yet to be restored. An owner must precede its dependents, though.
 */
export function namespacesLast(writes: readonly KeyAction[]): KeyAction[] {
  const owners = new Set(
    writes.flatMap(({ planned }) => planned.before?.owners ?? []).map(({ uid }) => uid),
  );
  const isLast = ({ action, planned: { key, before, isKubernetes } }: KeyAction): boolean =>
    action === 'restore' && isKubernetes && isNamespace(key) && !owners.has(before?.uid ?? '');
  return [...writes.filter(each => !isLast(each)), ...writes.filter(isLast)];
}
