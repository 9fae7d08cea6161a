import { parseId } from '../../etcd/client/int64.ts';
import type { Format } from './slot.ts';

/** Which seat of which source a data directory belongs to. */
export interface Identity {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly peerUrls: readonly string[];
  /** Peer URLs of the other members when the seat was taken last. */
  readonly sourcePeers?: readonly string[];
}

/** A seat as it was taken. */
interface TakenSeat extends Omit<Identity, 'sourcePeers'> {
  readonly others: readonly { readonly peerUrls: readonly string[] }[];
}

export function identityOf({ clusterId, memberId, peerUrls, others }: TakenSeat): Identity {
  const sourcePeers = others.flatMap(member => member.peerUrls);
  return { clusterId, memberId, peerUrls, sourcePeers };
}

/** IDs are hex strings: JSON numbers can't hold 64 bits. */
export const IDENTITY: Format<Identity> = {
  parse: text => {
    const { cluster_id, member_id, peer_urls, source_peers = [] } = JSON.parse(text) ?? {};
    const clusterId = parseId(cluster_id);
    const memberId = parseId(member_id);
    const isWhole = clusterId !== undefined && memberId !== undefined;
    if (isWhole && isTexts(peer_urls) && isTexts(source_peers))
      return { clusterId, memberId, peerUrls: peer_urls, sourcePeers: source_peers };
    throw new Error("it is not a seat's identity");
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

function isTexts(value: unknown): value is string[] {
  return Array.isArray(value) && value.every(item => typeof item === 'string');
}
