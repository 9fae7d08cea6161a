import { setTimeout as sleep } from 'node:timers/promises';
import { type Fields, MemberClient, refusalOf } from '../oracle/client.ts';

export const PASSWORD = 'pw-4f1c';
export const bytes = (text: string): Buffer => Buffer.from(text, 'latin1');
export const put = (key: string, more: Fields = {}): Fields => ({
  key: bytes(key),
  value: bytes(`value of ${key}`),
  ...more,
});
export const range = (key: string, end: string): Fields => ({
  key: bytes(key),
  range_end: bytes(end),
});

/** A primary with authentication, the users root and tenant, and a steady load of puts. */
export class Primary implements AsyncDisposable {
  readonly #client: MemberClient;
  readonly #stopped = new AbortController();
  #load: Promise<void> = Promise.resolve();

  constructor(url: string) {
    this.#client = new MemberClient(url);
  }

  /** The tenant may use the keys under t/. */
  async setUp(): Promise<void> {
    const call = (method: string, request: Fields) => this.#client.call(method, request);
    for (const name of ['root', 'tenant']) {
      await call('Auth/UserAdd', { name, password: PASSWORD });
      await call('Auth/RoleAdd', { name });
      await call('Auth/UserGrantRole', { user: name, role: name });
    }
    const perm = { permType: 'Readwrite', ...range('t/', 't0') };
    await call('Auth/RoleGrantPermission', { name: 'tenant', perm });
    for (const key of ['x/1', 'x/2', 'x0', 't/1']) await call('KV/Put', put(key));
    await call('Auth/AuthEnable', {});
  }

  async logIn(name: string): Promise<string> {
    return String(
      (await this.#client.call('Auth/Authenticate', { name, password: PASSWORD })).token,
    );
  }

  /** Returns `ok`, or etcd's error. */
  async withToken(token: string, method: string, request: Fields): Promise<string> {
    return await this.#client.call(method, request, token).then(() => 'ok', refusalOf);
  }

  async as(name: string, method: string, request: Fields): Promise<string> {
    return await this.withToken(await this.logIn(name), method, request);
  }

  async root(method: string, request: Fields): Promise<Fields> {
    return await this.#client.call(method, request, await this.logIn('root'));
  }

  async alarm(action: 'Activate' | 'Deactivate', alarm: string): Promise<void> {
    await this.root('Maintenance/Alarm', { action, alarm, memberID: '77' });
  }

  /** Writes a few hundred keys per second. An alarm may reject some of them. */
  startLoad(): void {
    const run = async (): Promise<void> => {
      let token = await this.logIn('root');
      for (let i = 0; !this.#stopped.signal.aborted; i += 1) {
        const answer = await this.withToken(token, 'KV/Put', put(`load/${i % 200}`));
        if (/auth/.test(answer)) token = await this.logIn('root');
        await sleep(2);
      }
    };
    this.#load = run();
  }

  async stopLoad(): Promise<void> {
    this.#stopped.abort();
    await this.#load;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stopLoad().finally(() => this.#client.close());
  }
}
