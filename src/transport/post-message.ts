import { SyncerError } from '../base/errors/errors.ts';
import { encodeMessage, message as raftMessage } from '../etcd/wire/raft-message.ts';
import { type Entry, type Message, MessageType } from '../etcd/wire/types.ts';
import { type PeerHttp, peerHeaders, peerUrl } from './peer-http.ts';
import type { PeerMember, TransportIdentity } from './types.ts';

/** The server version sent in peer headers. Any that all supported releases accept will do. */
export const PEER_VERSION = '3.5.0';

/**
 * Posts one raft message to a member. The sender need not belong to its cluster. Failures are
 * thrown as PEER_* or TLS_*.
 */
export async function postMessage(
  http: PeerHttp,
  sender: Omit<TransportIdentity, 'memberId'>,
  member: PeerMember,
  message: Message,
): Promise<void> {
  const url = peerUrl(await http.urlOf(member, sender.clusterId), '/raft');
  const headers = peerHeaders({ ...sender, memberId: message.from }, PEER_VERSION);
  const { status } = await http.post(url, headers, encodeMessage(message));
  if (status !== 204)
    throw new SyncerError('PEER_UNREACHABLE', `${url} returned status ${status}`, { status });
}

/** The member takes this for a proposal of its own, and forwards it to its leader. */
export function proposalTo({ id }: PeerMember, entries: readonly Entry[]): Message {
  return raftMessage({ type: MessageType.Prop, from: id, to: id, entries });
}
