import type { ByteString } from '../../base/model/bytes.ts';
import { containersOf, metadataOf, type Owner, ownerKey } from '../kubernetes.ts';
import { isWrite, type KeyAction } from './decide.ts';
import type { LiveObjects, LiveValue } from './live-objects.ts';

/*
 * Kubernetes deletes an object, marked or not, if its namespace or definition is terminating, or all
 * its owners are gone. Such an object cannot be restored by itself.
 */

/** An object as the undo will leave it. */
type Fate =
  | { readonly state: 'stays'; readonly uid: string | undefined }
  | { readonly state: 'missing' | 'terminating' | 'unknown' };

/**
 * Skips the objects that Kubernetes would delete again because of another object. Returns
 * those that may be deleted, because their owners cannot be looked up.
 *
 * @param actions with owners first, so that a skipped owner takes its dependents along
 */
export async function skipDependents(
  actions: readonly KeyAction[],
  cluster: Pick<LiveObjects, 'read' | 'rootOf'>,
): Promise<KeyAction[]> {
  const objects = actions.filter(({ planned }) => planned.isKubernetes);
  const byKey = new Map(objects.map(each => [each.planned.key, each]));
  const keysByUid = new Map(objects.map(({ planned }) => [planned.before?.uid, planned.key]));
  const live = new Map<ByteString, Fate>();
  const fateOf = async (key: ByteString | undefined): Promise<Fate> => {
    if (key === undefined) return { state: 'unknown' };
    const own = byKey.get(key);
    if (own && isWrite(own.action)) {
      const { before } = own.planned;
      return before ? { state: 'stays', uid: before.uid } : { state: 'missing' };
    }
    const fate = live.get(key) ?? liveFate(key, await cluster.read(key));
    live.set(key, fate);
    return fate;
  };
  const stateOf = async (dependent: ByteString, owner: Owner): Promise<Fate['state']> => {
    const root = await cluster.rootOf(dependent);
    const fate = await fateOf(
      keysByUid.get(owner.uid) ?? (root && ownerKey(root, dependent, owner)),
    );
    if (fate.state !== 'stays') return fate.state;
    if (fate.uid === undefined) return 'unknown';
    return fate.uid === owner.uid ? 'stays' : 'missing';
  };

  const unverified: KeyAction[] = [];
  for (const each of objects) {
    if (each.action !== 'restore') continue;
    const { key, before } = each.planned;
    const owners = before?.owners ?? [];
    const states = await Promise.all(owners.map(owner => stateOf(key, owner)));
    each.reason = describeLostOwner(owners, states);
    const root = await cluster.rootOf(key);
    for (const container of root ? containersOf(root, key) : [])
      if ((await fateOf(container.key)).state === 'terminating')
        each.reason = `its ${container.name} is terminating`;
    if (each.reason !== undefined) each.action = 'terminating';
    else if (states.includes('unknown') && !states.includes('stays')) unverified.push(each);
  }
  return unverified;
}

/** Returns undefined if the object has no owners, or may keep one. */
function describeLostOwner(
  [first]: readonly Owner[],
  states: readonly Fate['state'][],
): string | undefined {
  if (first === undefined || states.includes('stays') || states.includes('unknown'))
    return undefined;
  return `its owner, the ${first.kind} ${first.name}, is ${states[0] === 'missing' ? 'gone' : 'terminating'}`;
}

function liveFate(key: ByteString, value: LiveValue): Fate {
  if (typeof value === 'string') return { state: value === 'missing' ? 'missing' : 'unknown' };
  const metadata = metadataOf(key, value);
  return metadata?.isTerminating
    ? { state: 'terminating' }
    : { state: 'stays', uid: metadata?.uid };
}
