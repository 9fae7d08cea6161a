import { status } from '@grpc/grpc-js';
import { createServer, type IncomingMessage, type ServerResponse } from '../../edge/http.ts';
import { indexIn } from '../auth/tokens.ts';
import { asGrpcError, etcdError, GrpcError } from '../errors.ts';
import type { ModelMember } from '../member.ts';
import { AUTH_SERVICE } from './auth-service.ts';
import { OMITTED_BYTES, ServerCall } from './call.ts';
import { CLUSTER_SERVICE } from './cluster-service.ts';
import { KV_SERVICE } from './kv-service.ts';
import { LEASE_SERVICE } from './lease-service.ts';
import { MAINTENANCE_SERVICE } from './maintenance-service.ts';
import { metricsOf } from './metrics.ts';
import type { Receiver, Service } from './service.ts';
import { WATCH_SERVICE } from './watch-stream.ts';

export const CLIENT_PORT = 2379;
/** --max-request-bytes, and 512 KiB for gRPC's overhead. */
const MAX_MESSAGE_BYTES = 2 * 1024 * 1024;
const LEADER_CHECK_MS = 1_000;
const MAX_LEADERLESS_CHECKS = 3;

const METHODS: Service = {
  ...AUTH_SERVICE,
  ...CLUSTER_SERVICE,
  ...KV_SERVICE,
  ...LEASE_SERVICE,
  ...MAINTENANCE_SERVICE,
  ...WATCH_SERVICE,
};
const STREAMS = ['Watch/Watch', 'Lease/LeaseKeepAlive'];
/** A learner serves a range only if it is serializable. */
const LEARNER_METHODS = ['Maintenance/Status', 'Maintenance/Snapshot', 'KV/Range'];

/** Listens at a member's client port, which responds only once it has published its attributes. */
export function serveClients(member: ModelMember): void {
  const server = createServer();
  server.on('request', (request: IncomingMessage, response: ServerResponse) => {
    if (request.url === '/v2/keys/') member.note('before listing v2 keys');
    if (member.isFirewalled) return;
    const published = member.requests.until(() => member.requests.hasPublished);
    if (request.method === 'GET') void published.then(() => servePage(member, response));
    else serveCall(member, response, published);
  });
  server.listen(CLIENT_PORT);
}

function servePage(member: ModelMember, response: ServerResponse): void {
  const { url } = response.req;
  response.setHeader('date', new Date().toUTCString());
  if (url === '/metrics') response.end(metricsOf(member));
  else if (url === '/version') response.end(member.cluster.versionJson);
  else response.writeHead(404).end();
}

/** Handles the messages of a call one at a time. */
function serveCall(member: ModelMember, response: ServerResponse, ready: Promise<unknown>): void {
  const call = new ServerCall(response);
  let receive: Receiver;
  let last = ready;
  const enqueue = (step: () => void | Promise<void>): void => {
    last = last.then(() => (call.isOpen ? step() : undefined)).catch(fail);
  };
  const fail = (error: unknown): void => call.fail(asGrpcError(error));
  enqueue(() => {
    receive = accept(member, response.req, call);
    return call.token === undefined ? undefined : awaitTokenIndex(member, call, call.token);
  });
  const omitted = Number(response.req.headers[OMITTED_BYTES] ?? 0);
  response.req.on('data', (message: Buffer) =>
    enqueue(() => {
      checkSize(message.length + omitted);
      return receive(message);
    }),
  );
}

/** The interceptors of v3rpc/interceptor.go. */
function accept(
  member: ModelMember,
  { url, headers }: IncomingMessage,
  call: ServerCall,
): Receiver {
  const name = url.replace('/etcdserverpb.', '');
  const method = METHODS[name];
  if (method === undefined) throw new Error(`${url} is not modelled`);
  if (member.isLearner && !LEARNER_METHODS.includes(name)) throw etcdError('notForLearner');
  if (headers.hasleader && !member.hasLeader) throw etcdError('noLeader');
  if (headers.hasleader && STREAMS.includes(name)) monitorLeader(member, call);
  return method(member, call);
}

/** If the token is from another log, the member may never reach its index, and the call hangs. */
async function awaitTokenIndex(
  member: ModelMember,
  call: ServerCall,
  token: string,
): Promise<void> {
  const index = member.state.auth.isEnabled ? indexIn(token) : 0;
  await member.requests.until(() => member.applied >= index || !call.isOpen);
}

function monitorLeader(member: ModelMember, call: ServerCall): void {
  let leaderless = 0;
  const check = (): void => {
    leaderless = member.hasLeader ? 0 : leaderless + 1;
    if (leaderless >= MAX_LEADERLESS_CHECKS) call.fail(etcdError('noLeader'));
    if (call.isOpen) member.after(LEADER_CHECK_MS, check);
  };
  member.after(LEADER_CHECK_MS, check);
}

function checkSize(bytes: number): void {
  if (bytes <= MAX_MESSAGE_BYTES) return;
  const text = `grpc: received message larger than max (${bytes} vs. ${MAX_MESSAGE_BYTES})`;
  throw new GrpcError(status.RESOURCE_EXHAUSTED, text);
}
