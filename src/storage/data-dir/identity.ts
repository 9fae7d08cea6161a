import * as z from 'zod';
import { HEX_ID } from '../../base/util/stored-json.ts';
import { jsonFormat } from './atomic-file.ts';

/** The source and the learner that a data directory belongs to. */
export interface Identity {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly peerUrls: readonly string[];
  /** The other members' last known peer URLs. */
  readonly sourcePeers?: readonly string[];
}

/** The parts of a learner's membership that its identity is built from. */
interface AcquiredMembership extends Omit<Identity, 'sourcePeers'> {
  readonly others: readonly { readonly peerUrls: readonly string[] }[];
}

export function identityOf({
  clusterId,
  memberId,
  peerUrls,
  others,
}: AcquiredMembership): Identity {
  const sourcePeers = others.flatMap(member => member.peerUrls);
  return { clusterId, memberId, peerUrls, sourcePeers };
}

const STORED = z.object({
  cluster_id: HEX_ID,
  member_id: HEX_ID,
  peer_urls: z.array(z.string()),
  source_peers: z.array(z.string()).default([]),
});

export const IDENTITY_FORMAT = jsonFormat<Identity>(
  undefined,
  STORED.transform(stored => ({
    clusterId: stored.cluster_id,
    memberId: stored.member_id,
    peerUrls: stored.peer_urls,
    sourcePeers: stored.source_peers,
  })),
  identity => ({
    cluster_id: identity.clusterId,
    member_id: identity.memberId,
    peer_urls: identity.peerUrls,
    source_peers: identity.sourcePeers,
  }),
);
