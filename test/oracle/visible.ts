import { type Fields, MemberClient, refusalOf } from './client.ts';
import { PASSWORDS } from './generate-auth.ts';
import { KEYS } from './generate-kv.ts';

const CHECKPOINTS = '__etcd_syncer__/';
const ALL = { key: Buffer.from('\0'), range_end: Buffer.from('\0') };
const CANDIDATE_PASSWORDS = [...PASSWORDS, '', 'another'];

/** One cluster of a pair, with an administrator who can read everything in it. */
export interface Side {
  readonly url: string;
  readonly admin: { readonly name: string; readonly passwords: readonly string[] };
  /** Users that exist only for this cluster and are not compared. */
  readonly own: readonly string[];
}

const LOGIN_FAILED = Symbol('login failed');

/** What clients can see of a cluster, as named items. */
export type Visible = ReadonlyMap<string, string>;

/**
 * Reads everything that clients can see: keys with their values and leases, leases, users and their
 * roles, roles and their permissions, which passwords work, and what each user may read and write.
 * Returns undefined if auth is enabled and no known password works for the administrator.
 */
export async function readVisible({ url, admin, own }: Side): Promise<Visible | undefined> {
  const client = new MemberClient(url);
  try {
    const token = await logIn(client, admin.name, admin.passwords);
    if (token === LOGIN_FAILED) return undefined;
    const seen = new Map<string, string>();
    await readKeys(client, token, seen);
    const users = await readUsers(client, token, own, seen);
    // No token is issued while auth is off, and 3.4 has no other way to query the auth status.
    const isOn = token !== undefined;
    seen.set('auth', isOn ? 'on' : 'off');
    if (isOn) for (const user of users) await readRights(client, user, seen);
    return seen;
  } finally {
    client.close();
  }
}

/** Returns one line for each item that differs, ignoring names that start with one of `except`. */
export function differentItems(
  source: Visible,
  destination: Visible,
  except: readonly string[],
): string[] {
  const names = new Set([...source.keys(), ...destination.keys()]);
  return [...names]
    .filter(name => source.get(name) !== destination.get(name))
    .filter(name => !except.some(start => name === start || name.startsWith(`${start} `)))
    .map(
      name =>
        `${name}: ${source.get(name) ?? 'nothing'} at the source, ${destination.get(name) ?? 'nothing'} at the destination`,
    );
}

/** Returns a token, undefined if auth is off, or LOGIN_FAILED if no password is correct. */
async function logIn(
  client: MemberClient,
  name: string,
  passwords: readonly string[],
): Promise<string | undefined | typeof LOGIN_FAILED> {
  for (const password of passwords) {
    try {
      return String((await client.call('Auth/Authenticate', { name, password })).token);
    } catch (error) {
      const reason = refusalOf(error);
      if (reason.includes('authentication is not enabled')) return undefined;
      if (!reason.includes('authentication failed')) throw error;
    }
  }
  return LOGIN_FAILED;
}

async function readKeys(
  client: MemberClient,
  token: string | undefined,
  seen: Map<string, string>,
): Promise<void> {
  // With several instances, the active one's lease would also appear here.
  const { kvs } = await client.call('KV/Range', ALL, token);
  for (const { key, value, lease } of kvs as Fields[]) {
    const name = (key as Buffer).toString('latin1');
    if (name.startsWith(CHECKPOINTS)) continue;
    seen.set(`key ${JSON.stringify(name)}`, `${(value as Buffer).toString('hex')} lease ${lease}`);
  }
  const { leases } = await client.call('Lease/LeaseLeases', {}, token);
  for (const { ID } of leases as Fields[]) seen.set(`lease ${ID}`, 'present');
}

async function readUsers(
  client: MemberClient,
  token: string | undefined,
  own: readonly string[],
  seen: Map<string, string>,
): Promise<string[]> {
  const users = ((await client.call('Auth/UserList', {}, token)).users as string[]).filter(
    name => !own.includes(name),
  );
  for (const name of users) {
    const { roles } = await client.call('Auth/UserGet', { name }, token);
    seen.set(`user ${name}`, (roles as string[]).join(', '));
  }
  for (const role of (await client.call('Auth/RoleList', {}, token)).roles as string[]) {
    const { perm } = await client.call('Auth/RoleGet', { role }, token);
    // From 3.6 on, etcd reports a synthetic permission for root instead of those it was granted.
    const list = role === 'root' ? 'everything' : (perm as Fields[]).map(shown).join(', ');
    seen.set(`role ${role}`, list);
  }
  return users;
}

function shown({ permType, key, range_end }: Fields): string {
  return `${permType} ${(key as Buffer).toString('hex')}-${(range_end as Buffer).toString('hex')}`;
}

/**
 * Records which passwords work for a user, and which keys the user may read and write. The write
 * probes are transactions that never write.
 */
async function readRights(
  client: MemberClient,
  name: string,
  seen: Map<string, string>,
): Promise<void> {
  for (const password of CANDIDATE_PASSWORDS) {
    const token = await logIn(client, name, [password]);
    if (token === undefined) continue;
    const isLoggedIn = token !== LOGIN_FAILED;
    seen.set(`password ${name} ${JSON.stringify(password)}`, isLoggedIn ? 'accepted' : 'refused');
    if (!isLoggedIn) continue;
    for (const text of KEYS) {
      const key = Buffer.from(text, 'latin1');
      const never = {
        compare: [{ key, target: 'VERSION', result: 'EQUAL', version: '999999999' }],
      };
      const write = { ...never, success: [{ request_put: { key, value: Buffer.from('never') } }] };
      const subject = `${name} ${JSON.stringify(text)}`;
      seen.set(`may read ${subject}`, await answer(client, 'KV/Range', { key }, token));
      seen.set(`may write ${subject}`, await answer(client, 'KV/Txn', write, token));
    }
  }
}

async function answer(
  client: MemberClient,
  method: string,
  request: Fields,
  token: string,
): Promise<string> {
  try {
    await client.call(method, request, token);
    return 'yes';
  } catch (error) {
    const reason = refusalOf(error);
    if (reason.includes('permission denied')) return 'no';
    throw error;
  }
}
