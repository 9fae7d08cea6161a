import { type IncomingMessage, request } from '../edge/http.ts';
import { etcdError } from './errors.ts';
import type { Lessor } from './lessor.ts';
import type { ModelMember } from './member.ts';
import { REQUEST_TIMEOUT_MS } from './requests.ts';
import {
  InternalRequest,
  InternalResponse,
  type Lease,
  LeaseId,
  LeaseTtlResponse,
} from './wire/lease.ts';

/* The requests that only the leader can answer, and that others forward: lease/leasehttp/http.go. */

const RETRY_MS = 50;

/** With status 404, the lease does not exist. */
type Reply = readonly [status: number, body: string | Uint8Array];

interface LeaseRoute {
  readonly path: string;
  serve(member: ModelMember, body: Uint8Array): Promise<Reply>;
}

export const renew: LeaseRoute = {
  path: '/leases',
  async serve(member, body) {
    const { id } = LeaseId.decode(body);
    // An expired lease cannot be renewed, but is not reported as missing until it is revoked.
    const isSettled = (): boolean =>
      !member.state.leases.has(id) || (member.leading?.lessor?.remainingMs(id) ?? 1) > 0;
    if (!(await member.requests.until(isSettled, REQUEST_TIMEOUT_MS))) return [408, 'timed out'];
    return await withLease(member, id, (lease, lessor) => {
      lessor.refresh(lease);
      return LeaseTtlResponse.encode(lease);
    });
  },
};

export const timeToLive: LeaseRoute = {
  path: '/leases/internal',
  serve(member, body) {
    const { id = 0n, keys: wantsKeys } = InternalRequest.decode(body).timeToLive ?? {};
    return withLease(member, id, ({ ttl: grantedTtl }, lessor) => {
      const ttl = Math.trunc(lessor.remainingMs(id) / 1_000);
      const keys = wantsKeys ? member.state.store.keysOf(id) : [];
      return InternalResponse.encode({ timeToLive: { id, ttl, grantedTtl, keys } });
    });
  },
};

/** EtcdServer.LeaseRenew and leaseTimeToLive. Returns undefined if the lease does not exist. */
export async function askLeader(
  member: ModelMember,
  route: LeaseRoute,
  body: Uint8Array,
): Promise<Uint8Array | undefined> {
  const deadlineMs = member.now + REQUEST_TIMEOUT_MS;
  while (member.now < deadlineMs) {
    if (!(await member.requests.until(() => member.hasLeader, deadlineMs - member.now)))
      throw etcdError('noLeader');
    const [status, reply] = await (member.leading === undefined
      ? forward(member, route.path, body, deadlineMs)
      : route.serve(member, body));
    if (status === 200) return Buffer.from(reply);
    if (status === 404) return undefined;
    await new Promise<void>(resolve => member.after(RETRY_MS, resolve));
  }
  throw etcdError('timeout');
}

async function withLease(
  member: ModelMember,
  id: bigint,
  respond: (lease: Lease, lessor: Lessor) => Uint8Array,
): Promise<Reply> {
  const { commit } = member.log;
  await member.requests.until(() => member.applied >= commit, REQUEST_TIMEOUT_MS);
  const [lease, lessor] = [member.state.leases.get(id), member.leading?.lessor];
  if (lessor === undefined) return [400, 'not a primary lessor'];
  return lease === undefined ? [404, 'lease not found'] : [200, respond(lease, lessor)];
}

async function forward(
  { membership, leader, cluster, now }: ModelMember,
  path: string,
  body: Uint8Array,
  deadlineMs: number,
): Promise<Reply> {
  const [url] = membership.members.get(leader)?.peerUrls ?? [];
  if (url === undefined) return [503, 'unknown leader'];
  const headers = { 'x-etcd-cluster-id': cluster.id.toString(16) };
  const post = request(`${url}${path}`, { method: 'POST', headers });
  post.setTimeout(Math.max(1, deadlineMs - now), () => post.destroy());
  post.end(body);
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      post.on('response', resolve).on('error', reject),
    );
    return [response.statusCode, await response.readAll()];
  } catch (error) {
    return [503, String(error)];
  }
}
