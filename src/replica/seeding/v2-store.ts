import type { Member } from '../../base/model/changes.ts';

/**
 * A serialized node of the v2 store (etcdserver/api/v2store, node.go). A node with children is a
 * directory.
 */
interface V2Node {
  readonly Path: string;
  readonly CreatedIndex: number;
  readonly ModifiedIndex: number;
  readonly ExpireTime: string;
  readonly Value: string;
  readonly Children: Readonly<Record<string, V2Node>> | null;
}

/** Go's zero time, which means no expiry. */
const NEVER = '0001-01-01T00:00:00Z';
const REMOVED = '/0/removed_members';

/**
 * Encodes the v2 store that accompanies every MsgSnap. etcd 3.4 and 3.5 restore the members and the
 * cluster version from it, and later versions compare it with their own. The inverse is
 * `decodeV2Members`.
 */
export function encodeV2Store(
  members: readonly Member[],
  clusterVersion: string,
  removed: readonly bigint[] = [],
): string {
  const listed = members.map(member => [member.id.toString(16), memberNode(member)] as const);
  const former = removed.map(id => id.toString(16)).map(id => [id, leaf(`${REMOVED}/${id}`, '')]);
  const cluster = directory('/0', {
    members: directory('/0/members', Object.fromEntries(listed)),
    ...(former.length > 0 && { removed_members: directory(REMOVED, Object.fromEntries(former)) }),
    version: leaf('/0/version', clusterVersion),
  });
  const root = directory('/', { 0: cluster, 1: directory('/1', {}) });
  return JSON.stringify({ Root: root, CurrentIndex: 1, CurrentVersion: 2 });
}

function memberNode({ id, name, peerUrls, clientUrls, isLearner }: Member): V2Node {
  const path = `/0/members/${id.toString(16)}`;
  const raft = { peerURLs: peerUrls, ...(isLearner ? { isLearner } : {}) };
  const attributes = {
    ...(name === '' ? {} : { name }),
    ...(clientUrls.length === 0 ? {} : { clientURLs: clientUrls }),
  };
  return directory(path, {
    attributes: leaf(`${path}/attributes`, JSON.stringify(attributes)),
    raftAttributes: leaf(`${path}/raftAttributes`, JSON.stringify(raft)),
  });
}

function directory(path: string, children: Readonly<Record<string, V2Node>>): V2Node {
  return { ...leaf(path, ''), Children: children };
}

function leaf(path: string, value: string): V2Node {
  const node = { Path: path, CreatedIndex: 1, ModifiedIndex: 1, ExpireTime: NEVER };
  return { ...node, Value: value, Children: null };
}
