import { type Client, credentials } from '@grpc/grpc-js';
import type { EtcdBinaries } from '../../../kit/binaries-types.ts';
import { Authority, CertificateFolder } from '../../../kit/certs.ts';
import { ReplicaPair } from '../../../kit/replica-pair.ts';
import { until } from '../../../kit/until.ts';
import { Caller, connect, type Message, RpcError } from './grpc.ts';
import { type AuthKind, PASSWORD, prefix, type User } from './row.ts';

export type Side = 'leader' | 'follower' | 'standby';

/** Below etcd's own request timeout of 7 s or more, so that a hang is reported as one. */
const DEADLINE_MS = 6_500;
export const MAX_REQUEST_BYTES = 32_768;
const STALE_TOKEN = /invalid auth token|revision of auth store is old/;

/** A source with two members and a standby with one, and connections to them for each user. */
export class Servers {
  readonly #pair: ReplicaPair;
  readonly #auth: AuthKind;
  readonly #certs: CertificateFolder;
  readonly #clients: ReadonlyMap<string, Client>;
  readonly #tokens = new Map<string, string>();
  #isAuthEnabled = false;

  private constructor(
    pair: ReplicaPair,
    auth: AuthKind,
    certs: CertificateFolder,
    clients: ReadonlyMap<string, Client>,
  ) {
    this.#pair = pair;
    this.#auth = auth;
    this.#certs = certs;
    this.#clients = clients;
  }

  /** Starts the etcd members, but not etcd-syncer. */
  static async start(programs: EtcdBinaries, auth: AuthKind): Promise<Servers> {
    const certs = new CertificateFolder();
    const authority = await Authority.create('test CA');
    const ca = certs.write('ca.crt', authority.pem);
    const { cert, key } = await certs.issue(authority, 'root', { name: 'root' });
    const jwtKey = certs.write('jwt.key', 'a signing key that both sites share');
    const flags = [
      '--bcrypt-cost=4',
      `--max-request-bytes=${MAX_REQUEST_BYTES}`,
      // The check refuses all membership changes for 5 s after a peer connects.
      '--strict-reconfig-check=false',
      ...(auth === 'JWT' ? [`--auth-token=jwt,priv-key=${jwtKey},sign-method=HS256`] : []),
    ];
    const hasTls = auth === 'client certificates';
    const serverTls = [`--trusted-ca-file=${ca}`, `--cert-file=${cert}`, `--key-file=${key}`];
    const pair = await ReplicaPair.start({
      programs,
      sourceSize: 2,
      sourceFlags: flags,
      standbyFlags: flags,
      syncerArgs: auth === 'no auth' ? [] : [`--source-user=root:${PASSWORD}`],
      ...(hasTls && {
        tls: { client: ['--client-cert-auth', ...serverTls] },
        ctlFlags: [`--cacert=${ca}`, `--cert=${cert}`, `--key=${key}`],
        syncerArgs: [`--source-cacert=${ca}`, `--source-cert=${cert}`, `--source-key=${key}`],
      }),
    });
    const leader = await pair.source.leader();
    const follower = pair.source.members.find(member => member !== leader);
    const clients = new Map<string, Client>();
    for (const user of ['root', 'app', 'anonymous']) {
      const issued = await authority.issue({ name: user === 'anonymous' ? '' : user });
      const pem = [authority.pem, issued.key, issued.cert].map(text => Buffer.from(text));
      const channel = hasTls ? credentials.createSsl(...pem) : credentials.createInsecure();
      for (const [side, member] of Object.entries({ leader, follower, standby: pair.members[0] })) {
        clients.set(`${side} ${user}`, connect(member?.clientUrl ?? '', channel));
      }
    }
    return new Servers(pair, auth, certs, clients);
  }

  /** Creates the users, and enables auth unless the kind is `no auth`. */
  async createUsers(): Promise<void> {
    await this.admin('Auth.RoleAdd', { name: 'app' });
    for (const [permType, key] of Object.entries({ 2: 'app', 0: 'shared' })) {
      const perm = { permType: Number(permType), ...prefix(key) };
      await this.admin('Auth.RoleGrantPermission', { name: 'app', perm });
    }
    for (const name of this.#auth === 'no auth' ? ['app'] : ['app', 'root']) {
      await this.admin('Auth.UserAdd', { name, password: PASSWORD });
      await this.admin('Auth.UserGrantRole', { user: name, role: name });
    }
    if (this.#auth === 'no auth') return;
    await this.admin('Auth.AuthEnable');
    this.#isAuthEnabled = true;
  }

  /** Starts or restarts etcd-syncer, and waits until the standby serves linearizable reads. */
  async runSyncer(forwardWrites: boolean): Promise<void> {
    const { syncer } = this.#pair;
    await syncer.kill('SIGTERM');
    syncer.start(forwardWrites ? ['--forward-writes'] : []);
    await syncer.caughtUp();
    await until(async () => {
      await (await this.caller('standby', 'root', 1_000)).call('KV.Range', { key: 'a' });
      return true;
    }, 'the standby to answer');
  }

  /** Logs in at the member first, if tokens are in use. */
  async caller(side: Side, user: User, deadlineMs = DEADLINE_MS): Promise<Caller> {
    const name = `${side} ${user}`;
    const client = this.#clients.get(name) as Client;
    const caller = new Caller(client, {}, deadlineMs);
    const usesTokens = this.#isAuthEnabled && this.#auth !== 'client certificates';
    if (!usesTokens || user === 'anonymous') return caller;
    let token = this.#tokens.get(name);
    if (token === undefined) {
      const login = { name: user, password: PASSWORD };
      const loginCaller = new Caller(client, {}, DEADLINE_MS);
      ({ token } = await loginCaller.call<{ token: string }>('Auth.Authenticate', login));
      this.#tokens.set(name, token);
    }
    return caller.with({ token });
  }

  /** Calls as root, and logs in again if a change of users or roles has invalidated the token. */
  async admin<T = Message>(rpc: string, request: Message = {}, side: Side = 'leader'): Promise<T> {
    try {
      return await (await this.caller(side, 'root')).call<T>(rpc, request);
    } catch (error) {
      if (!(error instanceof RpcError && STALE_TOKEN.test(error.message))) throw error;
      this.#tokens.clear();
      return await (await this.caller(side, 'root')).call<T>(rpc, request);
    }
  }

  /** Enables auth again after a row has disabled it. */
  async restoreAuth(): Promise<void> {
    if (!this.#isAuthEnabled) return;
    const anonymous = await this.caller('leader', 'anonymous');
    try {
      await anonymous.call('Auth.AuthEnable');
    } catch (error) {
      // This error means that auth is still enabled.
      if (!(error instanceof RpcError && /user name is empty/.test(error.message))) throw error;
    }
    this.#tokens.clear();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients.values()) client.close();
    await this.#pair[Symbol.asyncDispose]();
    this.#certs[Symbol.dispose]();
  }
}
