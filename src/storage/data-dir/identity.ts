import * as z from 'zod';
import { HEX_ID } from '../../base/util/stored-json.ts';
import type { FileFormat } from './atomic-file.ts';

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

export const IDENTITY_FORMAT: FileFormat<Identity> = {
  parse: text => {
    const fields = STORED.safeParse(JSON.parse(text)).data;
    if (fields === undefined) throw new Error('it does not contain a valid learner identity');
    return {
      clusterId: fields.cluster_id,
      memberId: fields.member_id,
      peerUrls: fields.peer_urls,
      sourcePeers: fields.source_peers,
    };
  },
  print: ({ clusterId, memberId, peerUrls, sourcePeers }) => {
    const fields = {
      cluster_id: clusterId.toString(16),
      member_id: memberId.toString(16),
      peer_urls: peerUrls,
      source_peers: sourcePeers,
    };
    return `${JSON.stringify(fields, null, 2)}\n`;
  },
};
