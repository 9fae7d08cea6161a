import { join } from 'node:path';
import { loadSync, type MessageTypeDefinition } from '@grpc/proto-loader';
import type { StreamListener } from '../../../../src/etcd/client/connection.ts';
import type { WatchStream } from '../../../../src/etcd/client/etcd-client.ts';

const proto = join(import.meta.dirname, '../../../..', 'proto', 'rpc.proto');
const definitions = loadSync(proto, { longs: Number, defaults: true, keepCase: true });

/**
 * Encodes an etcd message from its .proto definition, independently of the project's own codecs.
 */
export function bytesOf(name: string, message: object): Uint8Array {
  const type = definitions[`etcdserverpb.${name}`] as MessageTypeDefinition<object, object>;
  return type.serialize(message);
}

/** A watch event. A delete carries only its key and revision. */
export interface TestEvent {
  readonly key: string;
  readonly revision: number;
  /** 0 means that the key was deleted. */
  readonly version: number;
  readonly created?: number;
  readonly value?: string;
  readonly lease?: number;
}

/** A watch stream whose messages the test supplies. It answers each progress request once `progress` is set. */
export class FakeStream implements WatchStream {
  readonly from: number;
  readonly queued: Uint8Array[] = [];
  readonly #listener: StreamListener;
  receivedBytes = 0;
  progress = 0;
  asked = 0;
  isPaused = false;
  isCancelled = false;

  constructor(from: number, listener: StreamListener) {
    this.from = from;
    this.#listener = listener;
  }

  send(message: Uint8Array): void {
    this.queued.push(message);
    setImmediate(() => this.#deliver());
  }

  put(key: string, revision: number, value = ''): void {
    this.send(watchResponse([{ key, revision, version: 1, value }]));
  }

  end(): void {
    this.#listener.onEnd(undefined);
  }

  requestProgress(): void {
    this.asked += 1;
    if (this.progress > 0) this.send(watchResponse([], { header: { revision: this.progress } }));
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
    setImmediate(() => this.#deliver());
  }

  cancel(): void {
    this.isCancelled = true;
  }

  #deliver(): void {
    while (!this.isPaused && !this.isCancelled) {
      const message = this.queued.shift();
      if (message === undefined) return;
      this.receivedBytes += message.length;
      this.#listener.onMessage(message);
    }
  }
}

export function watchResponse(
  events: readonly TestEvent[],
  more: Readonly<Record<string, unknown>> = {},
): Uint8Array {
  return bytesOf('WatchResponse', {
    header: { cluster_id: 1, member_id: 2, revision: 1_000, raft_term: 3 },
    ...more,
    events: events.map(({ key, revision, version, created = revision, value = '', lease = 0 }) => ({
      type: version === 0 ? 1 : 0,
      kv: {
        key: Buffer.from(key),
        mod_revision: revision,
        ...(version === 0
          ? {}
          : { create_revision: created, version, value: Buffer.from(value), lease }),
      },
    })),
  });
}
