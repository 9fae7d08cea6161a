import { createHash } from 'node:crypto';
import { EMPTY_BYTES } from '../../../src/base/model/bytes.ts';
import type { Member } from '../../../src/base/model/changes.ts';
import { toId, toLong } from '../../../src/etcd/client/int64.ts';
import {
  ConfChangeType,
  encodeAddition,
  encodeConfChange,
} from '../../../src/etcd/wire/conf-change.ts';
import { Writer } from '../../../src/etcd/wire/cursor.ts';
import { etcdserverpb as pb } from '../../../src/etcd/wire/generated/rpc.js';
import { EntryType } from '../../../src/etcd/wire/types.ts';
import { newMemberId } from '../../../src/learner/membership/source-members.ts';
import { GrpcError, status } from '../edge/grpc.ts';
import { PRIMARY_KEY, PROMOTION_KEY, VERSION } from './applied-state.ts';
import { encodeDatabase } from './database.ts';
import type { ModelMember } from './member.ts';
import type { Exchange } from './serve.ts';

const DATABASE_BYTES = 32 * 1024;
const QUOTA_BYTES = 2 ** 31;

type Method = (member: ModelMember, request: Buffer) => Promise<{ finish(): Uint8Array }>;

/** Every response begins with the header, and an empty list has no other field. */
const headerOnly: Method = async member => pb.RangeResponse.encode({ header: headerOf(member) });

const METHODS: Readonly<Record<string, Method>> = {
  'Auth/AuthStatus': headerOnly,
  'Auth/RoleList': headerOnly,
  'Auth/UserList': headerOnly,
  'Lease/LeaseLeases': headerOnly,
  'Maintenance/Hash': headerOnly,
  'Maintenance/HashKV': headerOnly,
  // Only for the header of its refusal.
  'Watch/Watch': headerOnly,
  'KV/Range': async (member, request) => {
    await read(member);
    const { key, range_end: end } = pb.RangeRequest.decode(request);
    const { primaryRecord, promotionKey } = member.state;
    const kvs = Object.entries({ [PRIMARY_KEY]: primaryRecord, [PROMOTION_KEY]: promotionKey })
      .filter(([name]) => name === String(key) || (name > String(key) && name < String(end)))
      .flatMap(([name, value]) =>
        value ? { key: Buffer.from(name), value: Buffer.from(value) } : [],
      );
    return pb.RangeResponse.encode({ header: headerOf(member), kvs });
  },
  'KV/DeleteRange': async (member, request) => {
    await write(member, 5, request);
    return await headerOnly(member, request);
  },
  'KV/Txn': async (member, request) => {
    const { success } = pb.TxnRequest.decode(request);
    // Only the self-check sends these, and the model has no values to compare.
    if (success.length > 0 && success.every(each => each.request_range)) {
      await read(member);
      const responses = success.map(() => ({ response_range: {} }));
      return pb.TxnRangesResponse.encode({ header: headerOf(member), responses });
    }
    await write(member, 6, request);
    const put = success[0]?.request_put;
    const succeeded = String(put?.value) === member.state.primaryRecord;
    return pb.TxnResponse.encode({ header: headerOf(member), succeeded });
  },
  'Maintenance/Status': async member =>
    pb.StatusResponse.encode({
      header: headerOf(member),
      version: VERSION,
      dbSize: toLong(DATABASE_BYTES),
      dbSizeQuota: toLong(QUOTA_BYTES),
      leader: toLong(member.leader),
      raftIndex: toLong(member.log.commit),
    }),
  'Maintenance/Snapshot': async ({ state, appliedPosition }) => {
    const database = await encodeDatabase(state, appliedPosition);
    const digest = createHash('sha256').update(database).digest();
    return new Writer().bytesField(3, Buffer.concat([database, digest]));
  },
  'Cluster/MemberList': async (member, request) => {
    if (pb.MemberListRequest.decode(request).linearizable) await read(member);
    const members = [...member.membership.members.values()].map(describe);
    return pb.MemberListResponse.encode({ header: headerOf(member), members });
  },
  'Cluster/MemberAdd': async (member, request) => {
    const { cluster, network, membership } = member;
    const connected = cluster.members.filter(
      each => each.isUp && network.cutMs(each, member) === 0,
    );
    if (connected.length < membership.voters.length) throw unavailable('unhealthy cluster');
    const { peerURLs: peerUrls } = pb.MemberAddRequest.decode(request);
    const added = { id: newMemberId(), name: '', peerUrls, clientUrls: [], isLearner: true };
    await changeMembers(member, id => encodeAddition(added, id));
    return pb.MemberAddResponse.encode({ header: headerOf(member), member: describe(added) });
  },
  'Cluster/MemberRemove': async (member, request) => {
    const nodeId = toId(pb.MemberRemoveRequest.decode(request).ID);
    const change = { type: ConfChangeType.RemoveNode, nodeId, context: EMPTY_BYTES };
    await changeMembers(member, id => encodeConfChange({ id, ...change }));
    return await headerOnly(member, request);
  },
};

/** A member's client port. It responds only once the member has published its attributes. */
export async function handleClientRequest(member: ModelMember, exchange: Exchange): Promise<void> {
  const { request, body, response } = exchange;
  if (member.isFirewalled) return;
  await member.requests.until(() => member.requests.hasPublished);
  if (request.url === '/metrics') return response.end(metricsOf(member));
  if (request.method === 'GET') return response.writeHead(404).end();
  const method = METHODS[request.url.replace('/etcdserverpb.', '')];
  if (method === undefined) throw new Error(`${request.url} is not modelled`);
  try {
    if (request.headers.hasleader && !member.hasLeader) throw unavailable('no leader');
    response.end((await method(member, body)).finish());
  } catch (error) {
    if (!(error instanceof GrpcError)) throw error;
    response.writeHead(200, { 'grpc-status': error.code }).end(error.details);
  }
}

async function read({ requests }: ModelMember): Promise<void> {
  if (!(await requests.read())) throw unavailable('request timed out');
}

/** InternalRaftRequest { `field` request, 100 header { 1 ID } } */
async function write({ requests }: ModelMember, field: number, request: Buffer): Promise<void> {
  const encode = (id: bigint): Uint8Array =>
    new Writer()
      .bytesField(field, request)
      .bytesField(100, new Writer().int64Field(1, id).finish())
      .finish();
  if (!(await requests.submit(EntryType.Normal, encode))) throw unavailable('request timed out');
}

async function changeMembers(member: ModelMember, encode: (id: bigint) => Uint8Array) {
  const outcome = await member.requests.submit(EntryType.ConfChange, encode);
  if (outcome === undefined) throw unavailable('request timed out');
  if (outcome.refusal === undefined) return;
  throw new GrpcError(status.FAILED_PRECONDITION, `etcdserver: ${etcdTextOf(outcome.refusal)}`);
}

function etcdTextOf(refusal: string): string {
  if (/learner/.test(refusal)) return 'too many learner members in cluster';
  return /URL/i.test(refusal) ? 'Peer URLs already exists' : 'member not found';
}

function unavailable(text: string): GrpcError {
  return new GrpcError(status.UNAVAILABLE, `etcdserver: ${text}`);
}

function headerOf({ cluster, id, state, term }: ModelMember): pb.ResponseHeader.$Properties {
  return {
    cluster_id: toLong(cluster.id),
    member_id: toLong(id),
    revision: toLong(state.revision),
    raft_term: toLong(term),
  };
}

function describe({ id, name, peerUrls, clientUrls, isLearner }: Member): pb.Member.$Properties {
  return { ID: toLong(id), name, peerURLs: [...peerUrls], clientURLs: [...clientUrls], isLearner };
}

function metricsOf(member: ModelMember): string {
  return `etcd_server_id{server_id="${member.id.toString(16)}"} 1
etcd_server_has_leader ${Number(member.hasLeader)}
etcd_server_is_leader ${Number(member.leading !== undefined)}
etcd_server_proposals_applied_total ${member.applied}
etcd_server_proposals_committed_total ${member.log.commit}
etcd_server_snapshot_apply_in_progress_total ${Number(member.isLoading)}
etcd_server_quota_backend_bytes ${QUOTA_BYTES}
etcd_mvcc_db_total_size_in_bytes ${DATABASE_BYTES}
etcd_debugging_mvcc_current_revision ${member.state.revision}
etcd_debugging_mvcc_watcher_total ${Number(member.cluster.hasWatches)}
`;
}
