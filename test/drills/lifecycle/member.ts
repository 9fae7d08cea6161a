import { rmSync } from 'node:fs';
import type { EtcdMember } from '../../kit/cluster.ts';
import { type Fields, MemberClient, refusalOf } from '../../oracle/client.ts';

export const ROOT = { name: 'root', password: 'a-password-of-the-tests' } as const;
const CALL_MS = 3_000;
const NEEDS_LOGIN = /user name is empty|invalid auth token|revision of auth store is old/;

export interface StoredKey {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly lease: string;
  readonly version: string;
  readonly mod_revision: string;
}

/** An etcd server, with a client at its own site, which no cut affects. */
export class Member implements AsyncDisposable {
  readonly server: EtcdMember;
  readonly advertisedClientUrl: string;
  /** The password that root may have instead of its usual one. */
  otherPassword: string | undefined;
  readonly #keyRoot: string;
  readonly #client: MemberClient;
  #initialFlags: readonly string[] = [];
  #token: string | undefined;

  /** @param keyRoot `put`, `delete` and `keys` name keys without this prefix */
  constructor(server: EtcdMember, advertisedClientUrl: string, keyRoot: string) {
    this.#keyRoot = keyRoot;
    this.server = server;
    this.advertisedClientUrl = advertisedClientUrl;
    this.#client = new MemberClient(server.clientUrl);
  }

  get name(): string {
    return this.server.name;
  }

  /** Starts the server with an empty data directory. Later starts keep these flags. */
  bootstrap(initialCluster: string, state: 'new' | 'existing'): void {
    this.#initialFlags = [
      `--initial-cluster=${initialCluster}`,
      `--initial-cluster-state=${state}`,
    ];
    this.start();
  }

  start(): void {
    if (this.server.isRunning) return;
    this.server.start([
      `--advertise-client-urls=${this.advertisedClientUrl}`,
      ...this.#initialFlags,
    ]);
  }

  async kill(): Promise<void> {
    await this.server.stop('SIGKILL');
  }

  async loseDisk(): Promise<void> {
    await this.kill();
    rmSync(this.server.dataDir, { recursive: true, force: true });
  }

  /** Repeats a request only if etcd has rejected it for want of a login. */
  async call<Response = Fields>(method: string, request: Fields = {}): Promise<Response> {
    try {
      return await this.#send(method, request);
    } catch (error) {
      if (!NEEDS_LOGIN.test(refusalOf(error))) throw error;
      this.#token = await this.#logIn();
      return await this.#send(method, request);
    }
  }

  /** Reads linearizably, so it fails without a leader. */
  async revision(): Promise<number> {
    return revisionIn(await this.call('KV/Range', { key: Buffer.from('health') }));
  }

  /** In hex. */
  async clusterId(): Promise<string> {
    const { header } = await this.call<{ header: { cluster_id: string } }>('KV/Range', {
      key: Buffer.from('health'),
    });
    return BigInt(header.cluster_id).toString(16);
  }

  /** Returns the write's revision. */
  async put(key: string, value: string, lease = '0'): Promise<number> {
    return revisionIn(
      await this.call('KV/Put', { key: this.#stored(key), value: Buffer.from(value), lease }),
    );
  }

  async renew(lease: string): Promise<void> {
    // The read logs in if necessary.
    await this.revision();
    await this.#client.firstOf('Lease/LeaseKeepAlive', { ID: lease }, this.#token);
  }

  async delete(key: string): Promise<void> {
    await this.call('KV/DeleteRange', { key: this.#stored(key) });
  }

  /** Reads all keys that the drill's clients wrote, which begin with a slash. */
  async keys(): Promise<StoredKey[]> {
    const range = { key: this.#stored('/'), range_end: this.#stored('0') };
    const { kvs } = await this.call<{ kvs: StoredKey[] }>('KV/Range', range);
    return kvs.map(each => ({ ...each, key: each.key.subarray(this.#keyRoot.length) }));
  }

  /** Reads a key by its full name, which may be outside the pair's scope. */
  async get(key: string): Promise<StoredKey | undefined> {
    return (await this.call<{ kvs: StoredKey[] }>('KV/Range', { key: Buffer.from(key) })).kvs[0];
  }

  async acceptsLogin(name: string, password: string): Promise<boolean> {
    try {
      await this.#client.call('Auth/Authenticate', { name, password }, undefined, CALL_MS);
      return true;
    } catch (error) {
      if (refusalOf(error).includes('invalid user ID or password')) return false;
      throw error;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    this.#client.close();
  }

  async #logIn(): Promise<string> {
    const { name, password: usual } = ROOT;
    const other = this.otherPassword;
    const password = other !== undefined && (await this.acceptsLogin(name, other)) ? other : usual;
    return (await this.#send<{ token: string }>('Auth/Authenticate', { name, password })).token;
  }

  #stored(key: string): Buffer {
    return Buffer.from(this.#keyRoot + key);
  }

  async #send<Response>(method: string, request: Fields): Promise<Response> {
    try {
      return (await this.#client.call(method, request, this.#token, CALL_MS)) as Response;
    } catch (cause) {
      // A token from before a lost disk makes requests hang. A denied write says nothing about it.
      if (!refusalOf(cause).includes('permission denied')) this.#token = undefined;
      throw new Error(`${method} at ${this.name}: ${refusalOf(cause)}`, { cause });
    }
  }
}

function revisionIn({ header }: Fields): number {
  return Number((header as Fields).revision);
}
