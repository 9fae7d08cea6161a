import {
  ConfChangeType,
  decodeConfChange,
  decodeConfChangeContext,
} from '../../../src/etcd/wire/conf-change.ts';

/** A member list. It is never modified. */
export interface Membership {
  readonly voters: readonly bigint[];
  readonly learners: readonly bigint[];
  readonly removed: readonly bigint[];
  /** The peer URLs of the virtual members and learners, including the removed ones. */
  readonly urls: ReadonlyMap<bigint, string>;
}

/** What a member has applied. */
export interface AppliedState {
  readonly membership: Membership;
  /** The number of client writes. `Invariants` checks that they are a prefix of one history. */
  readonly writes: number;
}

const WRITE_MARK = 0xff;

export function encodeWrite(id: number): Uint8Array {
  return Uint8Array.of(WRITE_MARK, id >> 8, id);
}

/** Returns the ID of a client write; undefined for any other entry. */
export function decodeWrite(data: Uint8Array): number | undefined {
  return data[0] === WRITE_MARK ? ((data[1] ?? 0) << 8) | (data[2] ?? 0) : undefined;
}

export function lists({ voters, learners }: Membership, id: bigint): boolean {
  return voters.includes(id) || learners.includes(id);
}

/**
 * etcd's EtcdServer.applyConfChange. RaftCluster.ValidateConfigurationChange makes it skip a change
 * for a removed ID, the addition of a known ID or peer URL or of a second learner, and the removal
 * of an unknown ID.
 */
export function applyConfChange(membership: Membership, data: Uint8Array): Membership {
  const { type, nodeId, context } = decodeConfChange(data);
  const { voters, learners, removed, urls } = membership;
  if (removed.includes(nodeId)) return membership;
  if (type === ConfChangeType.RemoveNode) {
    if (!lists(membership, nodeId)) return membership;
    const without = (ids: readonly bigint[]) => ids.filter(id => id !== nodeId);
    return {
      voters: without(voters),
      learners: without(learners),
      removed: [...removed, nodeId],
      urls,
    };
  }
  const [url = ''] = decodeConfChangeContext(context).peerUrls;
  if ([...voters, ...learners].some(id => id === nodeId || urls.get(id) === url)) return membership;
  const added = { ...membership, urls: new Map([...urls, [nodeId, url]]) };
  if (type === ConfChangeType.AddNode) return { ...added, voters: [...voters, nodeId] };
  return learners.length > 0 ? membership : { ...added, learners: [nodeId] };
}
