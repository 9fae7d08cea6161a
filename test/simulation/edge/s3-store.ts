import { SyncerError } from '../../../src/base/errors/errors.ts';
import type { Body, ListRange, Store } from '../../../src/history/archive/stores/store.ts';
import { type Bucket, StoreServer, type Verb } from '../archive/store-server.ts';
import { currentHost } from '../machine/scheduler.ts';
import { readFile } from './fs.ts';

/* Replaces the client of S3. Each call is one request to the simulated store. */

/** As in the real client. */
const SILENCE_MS = 30_000;

export class S3Store implements Store {
  readonly url: string;

  static async open(url: string): Promise<S3Store> {
    return new S3Store(url);
  }

  private constructor(url: string) {
    this.url = url;
  }

  async *list(folder: string, signal: AbortSignal, range?: ListRange) {
    yield* await this.#request('list', folder, signal, bucket => bucket.list(folder, range));
  }

  async read(name: string, signal: AbortSignal, maxBytes?: number) {
    const bytes = await this.#request('read', name, signal, bucket => bucket.read(name));
    return bytes && chunksOf(Buffer.from(bytes.subarray(0, maxBytes)));
  }

  async create(name: string, body: Body, signal: AbortSignal) {
    const bytes = Buffer.from(Buffer.isBuffer(body) ? body : await readFile(body.path));
    return await this.#request('create', name, signal, bucket => bucket.create(name, bytes));
  }

  delete(name: string, signal: AbortSignal) {
    return this.#request('delete', name, signal, bucket => bucket.delete(name));
  }

  [Symbol.dispose](): void {}

  #request<T>(verb: Verb, name: string, signal: AbortSignal, act: (bucket: Bucket) => T) {
    const client = currentHost();
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const abort = (): void => reject(signal.reason);
    const fail = (reason: string): void =>
      reject(new SyncerError('ARCHIVE_STORE', `could not ${verb} ${this.url}/${name}: ${reason}`));
    const timeout = client.after(SILENCE_MS, () => fail('the request has timed out'));
    signal.addEventListener('abort', abort);
    const request = { client, url: this.url, verb, name, act, resolve, fail };
    if (signal.aborted) abort();
    else StoreServer.in(client.network).receive(request);
    return promise.finally(() => {
      timeout.action = undefined;
      signal.removeEventListener('abort', abort);
    });
  }
}

async function* chunksOf(bytes: Buffer): AsyncGenerator<Buffer> {
  yield bytes;
}
