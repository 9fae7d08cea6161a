import { EMPTY_BYTES } from '../../../../src/base/model/bytes.ts';
import type { Member } from '../../../../src/base/model/changes.ts';
import {
  ConfChangeType,
  encodeAddition,
  encodeConfChange,
} from '../../../../src/etcd/wire/conf-change.ts';
import { EntryType } from '../../../../src/etcd/wire/types.ts';
import { newMemberId } from '../../../../src/learner/membership/source-members.ts';
import { etcdError } from '../errors.ts';
import type { ModelMember } from '../member.ts';
import {
  MemberAddRequest,
  MemberAddResponse,
  MemberListRequest,
  MemberListResponse,
  MemberRemoveRequest,
} from '../wire/admin.ts';
import { accessOf } from './caller.ts';
import { awaitReadIndex, headerOf, type Service, successOf, unary } from './service.ts';

export const CLUSTER_SERVICE: Service = {
  'Cluster/MemberList': unary(
    MemberListRequest,
    MemberListResponse,
    async (member, request, call) => {
      if (request.linearizable) await awaitReadIndex(member);
      accessOf(member, call).requireLogin();
      return { header: headerOf(member), members: [...member.membership.members.values()] };
    },
  ),

  'Cluster/MemberAdd': unary(MemberAddRequest, MemberAddResponse, async (member, request, call) => {
    accessOf(member, call).requireAdmin();
    if (!reachesAllVoters(member)) throw etcdError('unhealthy');
    const added = { ...request, id: newMemberId(), name: '', clientUrls: [] };
    const members = await changeMembers(member, id => encodeAddition(added, id));
    return { header: headerOf(member), member: added, members };
  }),

  'Cluster/MemberRemove': unary(
    MemberRemoveRequest,
    MemberListResponse,
    async (member, request, call) => {
      accessOf(member, call).requireAdmin();
      const change = { type: ConfChangeType.RemoveNode, nodeId: request.id, context: EMPTY_BYTES };
      const members = await changeMembers(member, id => encodeConfChange({ id, ...change }));
      return { header: headerOf(member), members };
    },
  ),
};

function reachesAllVoters(member: ModelMember): boolean {
  const { cluster, network, membership } = member;
  const connected = cluster.members.filter(each => each.isUp && network.cutMs(each, member) === 0);
  return connected.length >= membership.voters.length;
}

async function changeMembers(
  { requests }: ModelMember,
  encode: (requestId: bigint) => Uint8Array,
): Promise<Member[]> {
  const { state } = successOf(await requests.submit(EntryType.ConfChange, encode));
  return [...state.membership.members.values()];
}
