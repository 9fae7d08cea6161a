import type { Outcome } from '../apply.ts';
import { etcdError } from '../errors.ts';
import type { ModelMember } from '../member.ts';
import type { Codec, Input } from '../wire/codec.ts';
import type { ResponseHeader } from '../wire/kv.ts';
import type { RaftRequest } from '../wire/raft-request.ts';
import type { ServerCall } from './call.ts';
import { callerOf } from './caller.ts';

/** Handles one request message of a call. A GrpcError that it throws ends the call. */
export type Receiver = (message: Buffer) => void | Promise<void>;
export type Method = (member: ModelMember, call: ServerCall) => Receiver;
/** By names such as `KV/Put`. */
export type Service = Readonly<Record<string, Method>>;

export function unary<Request, Response>(
  requestCodec: Pick<Codec<Request>, 'decode'>,
  responseCodec: Pick<Codec<unknown, Response>, 'encode'>,
  handle: (
    member: ModelMember,
    request: Request,
    call: ServerCall,
  ) => NoInfer<Response> | Promise<NoInfer<Response>>,
): Method {
  return (member, call) => async message =>
    call.end(responseCodec.encode(await handle(member, requestCodec.decode(message), call)));
}

export function headerOf(
  { cluster, id, state, term }: ModelMember,
  revision = state.store.revision,
): Input<typeof ResponseHeader> {
  return { clusterId: cluster.id, memberId: id, revision, raftTerm: term };
}

/** Waits until the member may serve a linearizable read. */
export async function awaitReadIndex({ requests }: ModelMember): Promise<void> {
  if (!(await requests.read())) throw etcdError('timeout');
}

export function successOf(outcome: Outcome | undefined): Outcome {
  if (outcome === undefined) throw etcdError('timeout');
  if (outcome.error !== undefined) throw outcome.error;
  return outcome;
}

/** EtcdServer.raftRequest. The header has the revision just after the request. */
export async function throughRaft(
  member: ModelMember,
  call: ServerCall,
  request: Input<typeof RaftRequest>,
): Promise<Outcome & { readonly header: Input<typeof ResponseHeader> }> {
  const outcome = successOf(await member.requests.submitRequest(request, callerOf(member, call)));
  return { ...outcome, header: headerOf(member, outcome.state.store.revision) };
}
