import type { Member } from '../../base/model/changes.ts';

/** A node of the v2 store as it is saved (etcdserver/api/v2store, node.go); one with children is a folder. */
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

/**
 * The v2 store of a cluster, which comes with each MsgSnap: 3.4 and 3.5 take their members and the cluster version from
 * it, and later releases compare it with their own. decodeV2Members reads this text.
 */
export function encodeV2Store(members: readonly Member[], clusterVersion: string): string {
  const listed = members.map(member => [member.id.toString(16), memberNode(member)] as const);
  const cluster = folder('/0', {
    members: folder('/0/members', Object.fromEntries(listed)),
    version: leaf('/0/version', clusterVersion),
  });
  const root = folder('/', { 0: cluster, 1: folder('/1', {}) });
  return JSON.stringify({ Root: root, CurrentIndex: 1, CurrentVersion: 2 });
}

function memberNode({ id, name, peerUrls, clientUrls, isLearner }: Member): V2Node {
  const path = `/0/members/${id.toString(16)}`;
  const raft = { peerURLs: peerUrls, ...(isLearner ? { isLearner } : {}) };
  const own = {
    ...(name === '' ? {} : { name }),
    ...(clientUrls.length === 0 ? {} : { clientURLs: clientUrls }),
  };
  return folder(path, {
    attributes: leaf(`${path}/attributes`, JSON.stringify(own)),
    raftAttributes: leaf(`${path}/raftAttributes`, JSON.stringify(raft)),
  });
}

function folder(path: string, children: Readonly<Record<string, V2Node>>): V2Node {
  return { ...leaf(path, ''), Children: children };
}

function leaf(path: string, value: string): V2Node {
  const node = { Path: path, CreatedIndex: 1, ModifiedIndex: 1, ExpireTime: NEVER };
  return { ...node, Value: value, Children: null };
}
