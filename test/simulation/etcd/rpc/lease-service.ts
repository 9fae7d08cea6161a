import { requestId } from '../../../../src/learner/membership/request-id.ts';
import { askLeader, renew, timeToLive } from '../lease-requests.ts';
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
import { headerOf, type Service, throughRaft, unary } from './service.ts';

export const LEASE_SERVICE: Service = {
  'Lease/LeaseGrant': unary(LeaseGrantRequest, LeaseTtlResponse, async (member, request) => {
    const id = request.id || BigInt.asUintN(63, requestId(member.id));
    const { state, header } = await throughRaft(member, { leaseGrant: { ...request, id } });
    return { header, id, ttl: state.leases.get(id)?.ttl };
  }),

  'Lease/LeaseRevoke': unary(LeaseId, HeaderOnly, (member, leaseRevoke) =>
    throughRaft(member, { leaseRevoke }),
  ),

  'Lease/LeaseKeepAlive': (member, call) => async message => {
    const header = headerOf(member);
    const found = await askLeader(member, renew, message);
    const ttl = found === undefined ? 0 : LeaseTtlResponse.decode(found).ttl;
    call.write(LeaseTtlResponse.encode({ header, id: LeaseId.decode(message).id, ttl }));
  },

  'Lease/LeaseTimeToLive': unary(TimeToLiveRequest, TimeToLiveResponse, async (member, request) => {
    const message = InternalRequest.encode({ timeToLive: request });
    const found = await askLeader(member, timeToLive, message);
    const lease = found && InternalResponse.decode(found).timeToLive;
    return { ...(lease ?? { id: request.id, ttl: -1 }), header: headerOf(member) };
  }),

  'Lease/LeaseLeases': unary(Empty, LeasesResponse, member => ({
    header: headerOf(member),
    leases: [...member.state.leases.values()],
  })),
};
