import { requestId } from '../../../../src/learner/membership/request-id.ts';
import { askLeader, renew, timeToLive } from '../lease-requests.ts';
import { PermissionType } from '../wire/auth.ts';
import { Empty, HeaderOnly } from '../wire/kv.ts';
import {
  InternalRequest,
  InternalResponse,
  LeaseGrantRequest,
  LeaseId,
  LeasesResponse,
  LeaseTtlResponse,
  TimeToLiveRequest,
  TimeToLiveResponse,
} from '../wire/lease.ts';
import { accessOf } from './caller.ts';
import { headerOf, type Service, throughRaft, unary } from './service.ts';

export const LEASE_SERVICE: Service = {
  'Lease/LeaseGrant': unary(LeaseGrantRequest, LeaseTtlResponse, async (member, request, call) => {
    accessOf(member, call).requireLogin();
    const id = request.id || BigInt.asUintN(63, requestId(member.id));
    const { state, header } = await throughRaft(member, call, { leaseGrant: { ...request, id } });
    return { header, id, ttl: state.leases.get(id)?.ttl };
  }),

  'Lease/LeaseRevoke': unary(LeaseId, HeaderOnly, (member, leaseRevoke, call) => {
    accessOf(member, call).requireLogin();
    return throughRaft(member, call, { leaseRevoke });
  }),

  'Lease/LeaseKeepAlive': (member, call) => async message => {
    const { id } = LeaseId.decode(message);
    const access = accessOf(member, call);
    access.requireLogin();
    access.requireLease(PermissionType.Write, id);
    const header = headerOf(member);
    const found = await askLeader(member, renew, message);
    const ttl = found === undefined ? 0 : LeaseTtlResponse.decode(found).ttl;
    call.write(LeaseTtlResponse.encode({ header, id, ttl }));
  },

  'Lease/LeaseTimeToLive': unary(
    TimeToLiveRequest,
    TimeToLiveResponse,
    async (member, request, call) => {
      const access = accessOf(member, call);
      access.requireLogin();
      if (request.keys) access.requireLease(PermissionType.Read, request.id);
      const message = InternalRequest.encode({ timeToLive: request });
      const found = await askLeader(member, timeToLive, message);
      const lease = found && InternalResponse.decode(found).timeToLive;
      return { ...(lease ?? { id: request.id, ttl: -1 }), header: headerOf(member) };
    },
  ),

  'Lease/LeaseLeases': unary(Empty, LeasesResponse, (member, _, call) => {
    const leases = [...member.state.leases.values()];
    const access = accessOf(member, call);
    access.requireLogin();
    for (const { id } of leases) access.requireLease(PermissionType.Read, id);
    return { header: headerOf(member), leases };
  }),
};
