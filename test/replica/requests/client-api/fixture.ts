import { isDeepStrictEqual } from 'node:util';
import type { Message } from './grpc.ts';
import { COMPACTED_REVISION, LEASE, LEASE_TTL, PASSWORD, prefix, SECRET_LEASE } from './row.ts';
import type { Servers } from './servers.ts';

const ALL_KEYS = { key: '\0', range_end: '\0' };
const REVISIONS = new Set(['revision', 'create_revision', 'mod_revision', 'rev']);
const CLUSTER_IDENTITY = new Set(['cluster_id', 'member_id', 'raft_term']);
/** The table's own lease IDs are below this, and those that etcd generates are far above. */
const FIRST_GENERATED_ID = 1_000;

/**
 * The data that each request finds at the source. It is restored after a request has changed it,
 * so the follower and the standby get the same write against the same data.
 */
export class Fixture {
  readonly #servers: Servers;
  /** The revision of the fixture's last write. */
  revision = 0;
  #data: unknown;
  #accounts: unknown;

  constructor(servers: Servers) {
    this.#servers = servers;
  }

  async create(): Promise<void> {
    await this.#writeAccounts();
    await this.writeData();
    await this.#servers.admin('KV.Compact', { revision: COMPACTED_REVISION + 1 });
  }

  /** Makes revisions relative to the fixture's, and hides what differs between any two clusters. */
  normalize(value: unknown): unknown {
    const text = JSON.stringify(value, (name, field) => {
      if (CLUSTER_IDENTITY.has(name)) return undefined;
      if (REVISIONS.has(name)) return Number(field) - this.revision;
      if (name === 'token') return 'generated';
      return name === 'ID' && Number(field) >= FIRST_GENERATED_ID ? 'generated' : field;
    });
    return JSON.parse(text);
  }

  /** Restores the fixture, and returns what it found changed at the source. */
  async restore(includeAccounts: boolean): Promise<Message> {
    const changes: Record<string, unknown> = {};
    if (includeAccounts) {
      await this.#servers.restoreAuth();
      const accounts = await this.#readAccounts();
      if (!isDeepStrictEqual(accounts, this.#accounts)) {
        changes.accounts = accounts;
        await this.#writeAccounts();
      }
    }
    const data = await this.#readData();
    if (!isDeepStrictEqual(data, this.#data)) {
      changes.data = data;
      await this.writeData();
    }
    return changes;
  }

  async #leases(): Promise<string[]> {
    const { leases = [] } = await this.#servers.admin<{ leases?: { ID: string }[] }>(
      'Lease.LeaseLeases',
    );
    return leases.map(({ ID }) => ID).sort((a, b) => Number(a) - Number(b));
  }

  async #readData(): Promise<unknown> {
    // The linearizable read comes first: it waits until the leader has applied all writes.
    const keys = await this.#servers.admin('KV.Range', ALL_KEYS);
    return this.normalize({ keys, leases: (await this.#leases()).map(ID => ({ ID })) });
  }

  async writeData(): Promise<void> {
    const servers = this.#servers;
    const leases = await this.#leases();
    const wanted = [LEASE, SECRET_LEASE].map(String);
    for (const ID of leases.filter(id => !wanted.includes(id))) {
      await servers.admin('Lease.LeaseRevoke', { ID });
    }
    for (const ID of wanted.filter(id => !leases.includes(id))) {
      await servers.admin('Lease.LeaseGrant', { ID, TTL: LEASE_TTL });
    }
    await servers.admin('KV.DeleteRange', ALL_KEYS);
    const puts = [
      { key: 'app/a', value: 'old' },
      { key: 'app/b', value: 'b', lease: LEASE },
      { key: 'app/election/1', value: 'leader' },
      { key: 'shared/a', value: 'shared' },
      { key: 'secret/a', value: 'secret', lease: SECRET_LEASE },
    ];
    await servers.admin('KV.Txn', { success: puts.map(request_put => ({ request_put })) });
    const update = { key: 'app/a', value: 'a' };
    const { header } = await servers.admin<{ header: Message }>('KV.Put', update);
    this.revision = Number(header.revision);
    this.#data = await this.#readData();
  }

  /** Reads the users and roles that rows may change, which are those named `temp...`. */
  async #readAccounts(): Promise<{ users: Message[]; roles: Message[] }> {
    const servers = this.#servers;
    const isTemporary = (name: string): boolean => name.startsWith('temp');
    const { users } = await servers.admin<{ users: string[] }>('Auth.UserList');
    const { roles } = await servers.admin<{ roles: string[] }>('Auth.RoleList');
    const accounts = { users: [] as Message[], roles: [] as Message[] };
    for (const name of users.filter(isTemporary)) {
      accounts.users.push({ name, roles: (await servers.admin('Auth.UserGet', { name })).roles });
    }
    for (const role of roles.filter(isTemporary)) {
      accounts.roles.push({ role, perm: (await servers.admin('Auth.RoleGet', { role })).perm });
    }
    return accounts;
  }

  async #writeAccounts(): Promise<void> {
    const servers = this.#servers;
    const { users, roles } = await this.#readAccounts();
    for (const { name } of users) await servers.admin('Auth.UserDelete', { name });
    for (const { role } of roles) await servers.admin('Auth.RoleDelete', { role });
    await servers.admin('Auth.RoleAdd', { name: 'temp' });
    await servers.admin('Auth.RoleGrantPermission', { name: 'temp', perm: prefix('temp') });
    await servers.admin('Auth.UserAdd', { name: 'temp', password: PASSWORD });
    await servers.admin('Auth.UserGrantRole', { user: 'temp', role: 'temp' });
    this.#accounts = await this.#readAccounts();
  }
}
