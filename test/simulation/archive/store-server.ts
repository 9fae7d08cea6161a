import { required } from '../../../src/base/util/required.ts';
import type { ListRange, StoredObject } from '../../../src/history/archive/stores/store.ts';
import { Host } from '../machine/host.ts';
import type { Failure, Network } from '../machine/network.ts';
import { ARCHIVE_URL } from '../world/setup.ts';
import type { World } from '../world/world.ts';
import { findClearText } from './clear-text.ts';

export type Verb = 'list' | 'read' | 'create' | 'delete';

/** A `late` request takes effect after its client has given up. */
export const STORE_FAULTS = ['refusal', 'timeout', 'lost-response', 'late'] as const;
export type StoreFault = (typeof STORE_FAULTS)[number];

const LATE_MS = [100, 3_000, 12_000];

interface Request<T> {
  readonly client: Host;
  readonly url: string;
  readonly verb: Verb;
  readonly name: string;
  act(bucket: Bucket): T;
  resolve(result: T): void;
  fail(reason: string): void;
}

/** Its methods run on the server, so times are by the store's clock. */
export class Bucket {
  readonly objects: Map<string, { readonly bytes: Buffer; readonly storedMs: number }>;
  readonly #isLocked: boolean;

  constructor(isLocked: boolean, objects?: Bucket['objects']) {
    this.#isLocked = isLocked;
    this.objects = new Map(objects);
  }

  list(folder: string, { after = '', limit }: ListRange = {}): StoredObject[] {
    return [...this.objects]
      .filter(([name]) => name.startsWith(folder) && name > after)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .slice(0, limit)
      .map(([name, { bytes, storedMs }]) => ({
        name,
        bytes: bytes.length,
        storedMs,
        isDeleted: false,
      }));
  }

  read(name: string): Buffer | undefined {
    return this.objects.get(name)?.bytes;
  }

  create(name: string, bytes: Buffer): 'created' | 'exists' {
    if (this.objects.has(name)) return 'exists';
    const clear = findClearText(`${name} ${bytes.toString('latin1')}`);
    if (clear !== undefined) throw new Error(`${name} has ${clear} in the clear`);
    this.objects.set(name, { bytes, storedMs: Date.now() });
    return 'created';
  }

  delete(name: string): 'deleted' | 'refused' {
    if (this.#isLocked) return 'refused';
    this.objects.delete(name);
    return 'deleted';
  }
}

/** An object store at a third site, with the archive's bucket and the auditor's copies of it. */
export class StoreServer extends Host {
  readonly bucket: Bucket;
  /** Each may fail a request to that bucket. */
  readonly faults = new Set<(verb: Verb, name: string) => StoreFault | undefined>();
  /** How much longer than usual the upload of a base takes. */
  uploadMs = 0;
  readonly #world: World;
  readonly #copies = new Map<string, Bucket>();

  constructor(world: World, isLocked: boolean) {
    super(world.network, 'store');
    this.#world = world;
    this.bucket = new Bucket(isLocked);
    this.start();
  }

  static in({ hosts }: Network): StoreServer {
    return required(
      hosts.find(host => host instanceof StoreServer),
      'a store',
    );
  }

  /** Returns the URL of a copy of the bucket as it is now. No fault affects it. */
  copy(): string {
    const url = `s3://copy-${this.#copies.size + 1}`;
    this.#copies.set(url, new Bucket(false, this.bucket.objects));
    return url;
  }

  receive<T>(request: Request<T>): void {
    const { client, url, verb, name, act, resolve, fail } = request;
    const copy = this.#copies.get(url);
    if (copy !== undefined) {
      this.after(0, () => {
        const result = act(copy);
        client.after(0, () => resolve(result));
      });
      return;
    }
    const fault = url === ARCHIVE_URL ? this.#faultOf(request) : 'refusal';
    const { incarnation, latencyMs } = client;
    const answer = (action: () => void): void => {
      if (client.incarnation === incarnation) client.after(latencyMs, action);
    };
    if (fault !== undefined) this.#world.note(`store: ${fault}`, client, `${verb} ${name}`);
    if (fault === 'kill') client.after(0, () => client.crash());
    if (fault === 'refusal' || fault === 'late') answer(() => fail('ECONNRESET'));
    if (fault === 'refusal' || fault === 'timeout') return;
    const { dice } = this.network;
    const isUpload = verb === 'create' && name.startsWith('bases/');
    const extraMs = fault === 'late' ? dice.pick(LATE_MS) : isUpload ? this.uploadMs : 0;
    this.after(latencyMs + dice.roll(20) + extraMs, () => {
      const result = act(this.bucket);
      const outcome = typeof result === 'string' ? ` ${result}` : '';
      this.#world.note(`store: ${verb} ${name.split('/')[0]}${outcome}`, client, name);
      if (fault === 'lost-response') answer(() => fail('ECONNRESET'));
      else if (fault === undefined) answer(() => resolve(result));
    });
  }

  #faultOf<T>({ client, verb, name }: Request<T>): StoreFault | Failure | undefined {
    const injected = this.network.failureOf?.(client, 'request', `store/${verb}/${name}`);
    if (injected !== undefined) return injected;
    for (const faultOf of this.faults) {
      const fault = faultOf(verb, name);
      if (fault !== undefined) return fault;
    }
    return undefined;
  }
}
