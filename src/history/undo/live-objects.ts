import { type ByteString, EMPTY_BYTES, fromByteString } from '../../base/model/bytes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError, unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { keyPages } from '../../etcd/paging/key-pages.ts';
import { DEFAULT_ROOT, encryptionKeyOf, rootMarkOf } from '../kubernetes.ts';

const MAX_ROOT_DEPTH = 8;

export type Retry = <T>(attempt: () => Promise<T>) => Promise<T>;
export type LiveValue = Uint8Array | 'missing' | 'denied';

/** What an undo asks the cluster about Kubernetes' objects. Each question is sent once. */
export class LiveObjects {
  readonly #client: EtcdClient;
  readonly #retry: Retry;
  readonly #marks = new Map<ByteString, Promise<LiveValue>>();
  readonly #uses = new Map<string, Promise<KeyUse>>();

  constructor(client: EtcdClient, retry: Retry) {
    this.#client = client;
    this.#retry = retry;
  }

  async read(key: ByteString): Promise<LiveValue> {
    const found = await this.#retry(() =>
      unlessDenied(this.#client.range({ key: fromByteString(key) })),
    );
    if (found === undefined) return 'denied';
    const [kv] = found.kvs;
    return kv === undefined ? 'missing' : (kv.value ?? EMPTY_BYTES);
  }

  /** Returns the --etcd-prefix of an object's API server, with its final slash. */
  async rootOf(key: ByteString): Promise<ByteString | undefined> {
    if (key.startsWith(DEFAULT_ROOT)) return DEFAULT_ROOT;
    const folders = key.split('/').slice(0, -1).slice(0, MAX_ROOT_DEPTH);
    for (let depth = 1; depth <= folders.length; depth += 1) {
      const root = `${folders.slice(0, depth).join('/')}/` as ByteString;
      if (typeof (await this.#markOf(root)) !== 'string') return root;
    }
    return undefined;
  }

  /** False if no API server has ever used the object's prefix here, so that no controller sees it. */
  async mayBeServed(key: ByteString): Promise<boolean> {
    const root = await this.rootOf(key);
    return root === undefined || (await this.#markOf(root)) !== 'missing';
  }

  /** Says whether an object under the prefix is encrypted with this key. */
  useOf(encryptionKey: string, prefix: ByteString): Promise<KeyUse> {
    const id = JSON.stringify([encryptionKey, prefix]);
    const use = this.#uses.get(id) ?? this.#search(encryptionKey, prefix);
    this.#uses.set(id, use);
    return use;
  }

  #markOf(root: ByteString): Promise<LiveValue> {
    const mark = this.#marks.get(root) ?? this.read(rootMarkOf(root));
    this.#marks.set(root, mark);
    return mark;
  }

  async #search(encryptionKey: string, prefix: ByteString): Promise<KeyUse> {
    const pages = keyPages({
      prefixes: [prefix],
      after: '' as ByteString,
      keysOnly: false,
      range: request => this.#client.range(request),
      retry: this.#retry,
      nameOf: key => key,
    });
    let use: KeyUse = 'no objects';
    try {
      for await (const page of pages) {
        if (page.some(([, { value }]) => encryptionKeyOf(value) === encryptionKey)) return 'used';
        if (page.length > 0) use = 'unused';
      }
      return use;
    } catch (error) {
      if (isEtcdError(error, 'permission denied')) return 'denied';
      throw error;
    }
  }
}

export type KeyUse = 'used' | 'unused' | 'no objects' | 'denied';
