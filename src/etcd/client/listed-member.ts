import type { Member } from '../../base/model/changes.ts';
import type { EtcdClient } from './etcd-client.ts';
import { toId } from './int64.ts';

type ListedMember = Awaited<ReturnType<EtcdClient['memberList']>>['members'][number];

/** Converts an element of a MemberList response. */
export function toMember({ ID, name, peerURLs, clientURLs, isLearner }: ListedMember): Member {
  return {
    id: toId(ID),
    name: name ?? '',
    peerUrls: peerURLs ?? [],
    clientUrls: clientURLs ?? [],
    isLearner: isLearner === true,
  };
}
