import { createRequire } from 'node:module';
import {
  type ChannelCredentials,
  Client,
  Metadata,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import protobuf from 'protobufjs';

/* A gRPC client for etcd's whole API that shares no code with the product. */

/** The services and RPCs that the etcd3 package does not ship. Each field is as in etcd 3.7. */
const MORE_SERVICES = `syntax = "proto3";
package v3lockpb;
service Lock {
  rpc Lock(LockRequest) returns (LockResponse);
  rpc Unlock(UnlockRequest) returns (UnlockResponse);
}
message LockRequest { bytes name = 1; int64 lease = 2; }
message LockResponse { etcdserverpb.ResponseHeader header = 1; bytes key = 2; }
message UnlockRequest { bytes key = 1; }
message UnlockResponse { etcdserverpb.ResponseHeader header = 1; }
---
syntax = "proto3";
package v3electionpb;
service Election {
  rpc Campaign(CampaignRequest) returns (CampaignResponse);
  rpc Proclaim(ProclaimRequest) returns (ProclaimResponse);
  rpc Leader(LeaderRequest) returns (LeaderResponse);
  rpc Observe(LeaderRequest) returns (stream LeaderResponse);
  rpc Resign(ResignRequest) returns (ResignResponse);
}
message LeaderKey { bytes name = 1; bytes key = 2; int64 rev = 3; int64 lease = 4; }
message CampaignRequest { bytes name = 1; int64 lease = 2; bytes value = 3; }
message CampaignResponse { etcdserverpb.ResponseHeader header = 1; LeaderKey leader = 2; }
message ProclaimRequest { LeaderKey leader = 1; bytes value = 2; }
message ProclaimResponse { etcdserverpb.ResponseHeader header = 1; }
message LeaderRequest { bytes name = 1; }
message LeaderResponse { etcdserverpb.ResponseHeader header = 1; mvccpb.KeyValue kv = 2; }
message ResignRequest { LeaderKey leader = 1; }
message ResignResponse { etcdserverpb.ResponseHeader header = 1; }
---
syntax = "proto3";
package etcdserverpb;
message RangeStreamResponse { RangeResponse range_response = 1; }`;

function loadMethods(): ReadonlyMap<string, protobuf.Method> {
  const options = { keepCase: true };
  const path = createRequire(import.meta.url).resolve('etcd3/proto/rpc.proto');
  const parsed = new protobuf.Root().loadSync(path, options);
  for (const file of MORE_SERVICES.split('---')) protobuf.parse(file, parsed, options);
  parsed
    .lookupService('KV')
    .add(new protobuf.Method('RangeStream', 'rpc', 'RangeRequest', 'RangeStreamResponse'));
  // Bytes and strings are the same on the wire, and strings keep the table readable.
  const schema = JSON.stringify(parsed.toJSON(), (name, field) =>
    field?.type === 'bytes' && name !== 'blob' ? { ...field, type: 'string' } : field,
  );
  const root = protobuf.Root.fromJSON(JSON.parse(schema));
  root.resolveAll();
  const methods = root.nestedArray
    .flatMap(space => (space instanceof protobuf.Namespace ? space.nestedArray : []))
    .flatMap(service => (service instanceof protobuf.Service ? service.methodsArray : []));
  return new Map(methods.map(method => [`${method.parent?.name}.${method.name}`, method]));
}

const METHODS = loadMethods();

/** Every RPC, as `Service.Method`. */
export const RPCS: readonly string[] = [...METHODS.keys()];

/** A protobuf message without its default values. 64-bit integers are decimal strings. */
export type Message = Readonly<Record<string, unknown>>;

/** A call that ended with a status other than OK. The message is `CODE: details`. */
export class RpcError extends Error {}

/** The message of an RpcError for a call that got no answer before its deadline. */
export const TIMEOUT = 'no answer before the deadline';

export interface Stream extends Disposable {
  send(request: Message): void;
  closeSend(): void;
  /** Resolves with undefined at the end of the stream. Rejects with an RpcError. */
  receive(): Promise<Message | undefined>;
}

/** Sends requests to one member with one set of credentials. */
export class Caller {
  readonly #client: Client;
  readonly #metadata: Readonly<Record<string, string>>;
  readonly #deadlineMs: number;

  constructor(client: Client, metadata: Readonly<Record<string, string>>, deadlineMs: number) {
    this.#client = client;
    this.#metadata = metadata;
    this.#deadlineMs = deadlineMs;
  }

  with(metadata: Readonly<Record<string, string>>): Caller {
    return new Caller(this.#client, { ...this.#metadata, ...metadata }, this.#deadlineMs);
  }

  /** Opens any RPC as a bidirectional stream: the four kinds of call are the same on the wire. */
  open(rpc: string): Stream {
    const method = METHODS.get(rpc);
    const [input, output] = [method?.resolvedRequestType, method?.resolvedResponseType];
    if (!method || !input || !output) throw new Error(`unknown RPC ${rpc}`);
    const metadata = new Metadata();
    for (const [name, value] of Object.entries(this.#metadata)) metadata.set(name, value);
    const call = this.#client.makeBidiStreamRequest<Message, Message>(
      `/${method.parent?.fullName.slice(1)}/${method.name}`,
      request => Buffer.from(input.encode(input.fromObject(request)).finish()),
      bytes => output.toObject(output.decode(bytes), { longs: String, enums: String }),
      metadata,
    );
    // The deadline is not sent, so that a hang is never reported as an error of the server.
    const timer = setTimeout(() => call.cancel(), this.#deadlineMs);
    const received: (Message | RpcError | undefined)[] = [];
    let wake = (): void => undefined;
    const push = (item: (typeof received)[number]): void => {
      received.push(item);
      wake();
    };
    call.on('data', push);
    call.on('end', () => push(undefined));
    call.on('error', ({ code, details }: ServiceError) => {
      const isCancelled = details === 'Cancelled on client';
      push(new RpcError(isCancelled ? TIMEOUT : `${status[code]}: ${details}`));
    });
    return {
      send: request => call.write(request),
      closeSend: () => call.end(),
      async receive() {
        if (received.length === 0) {
          await new Promise<void>(resolve => {
            wake = resolve;
          });
        }
        const item = received.shift();
        if (item instanceof RpcError) throw item;
        return item;
      },
      [Symbol.dispose]() {
        clearTimeout(timer);
        call.cancel();
      },
    };
  }

  /** Sends one request and returns all responses. */
  async collect(rpc: string, request: Message = {}): Promise<Message[]> {
    using stream = this.open(rpc);
    stream.send(request);
    stream.closeSend();
    const responses: Message[] = [];
    for (let next = await stream.receive(); next; next = await stream.receive()) {
      responses.push(next);
    }
    return responses;
  }

  async call<T = Message>(rpc: string, request: Message = {}): Promise<T> {
    const responses = await this.collect(rpc, request);
    if (responses.length !== 1) throw new Error(`${rpc} gave ${responses.length} responses`);
    return responses[0] as T;
  }
}

export function connect(url: string, credentials: ChannelCredentials): Client {
  return new Client(new URL(url).host, credentials, {
    'grpc.enable_http_proxy': 0,
    'grpc.max_receive_message_length': -1,
    'grpc.ssl_target_name_override': 'localhost',
  });
}
