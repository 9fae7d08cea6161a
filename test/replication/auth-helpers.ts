import { Etcd3 } from 'etcd3';
import { availableReleases } from '../kit/binaries.ts';
import type { EtcdBinaries } from '../kit/binaries-types.ts';
import { logFlags } from '../kit/log-flags.ts';
import { atNight } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';

/** These strings occur nowhere else, so a search for them finds only leaks. */
export const ROOT_PASSWORD = 'pw-of-the-source-root-7d1f';
export const SYNCER_PASSWORD = 'pw-of-the-replicator-93ac';

/** The errors with which etcd rejects a login. */
const REFUSALS = /authentication failed|invalid user ID or password|invalid auth token/;

export async function releasePairs(
  names: readonly (readonly [string, string])[],
  more: readonly (readonly [string, string])[] = [],
): Promise<(readonly [string, EtcdBinaries, EtcdBinaries])[]> {
  const releases = await availableReleases();
  const find = (version: string) => releases.find(release => release.version === version);
  return [...names, ...(atNight('other-release', more) ?? [])].flatMap(([from, to]) => {
    const [source, destination] = [find(from), find(to)];
    return source === undefined || destination === undefined
      ? []
      : [[`${from} to ${to}`, source, destination] as const];
  });
}

/**
 * Starts a pair whose destination has a user for etcd-syncer with the root role. Auth is off on
 * both sides.
 */
export async function startAuthPair(
  source: EtcdBinaries,
  destination: EtcdBinaries,
  sourceFlags: readonly string[] = [],
  syncerArgs: readonly string[] = [],
): Promise<Pair> {
  const pair = await Pair.start({
    source,
    destination,
    sourceFlags: ['--bcrypt-cost=4', ...sourceFlags],
    destinationFlags: ['--bcrypt-cost=4'],
    syncerArgs: ['--dest-user=syncer', '--source-user=root', '--log-level=trace', ...syncerArgs],
    syncerOptions: {
      env: {
        ETCD_SYNCER_DEST_PASSWORD: SYNCER_PASSWORD,
        ETCD_SYNCER_SOURCE_PASSWORD: ROOT_PASSWORD,
      },
    },
  });
  await pair.destination.etcdctl(['user', 'add', `syncer:${SYNCER_PASSWORD}`]);
  await pair.destination.etcdctl(['role', 'add', 'root']);
  await pair.destination.etcdctl(['user', 'grant-role', 'syncer', 'root']);
  return pair;
}

/**
 * Creates root at the source and enables auth. Returns a client for root, which the caller must
 * close.
 */
export async function enableAuth(pair: Pair): Promise<Etcd3> {
  const hosts = pair.source.endpoints;
  const open = new Etcd3({ hosts });
  await open.auth.userAdd({ name: 'root', password: ROOT_PASSWORD });
  await open.auth.roleAdd({ name: 'root' });
  await open.auth.userGrantRole({ user: 'root', role: 'root' });
  await open.auth.authEnable();
  open.close();
  pair.source.ctlFlags = [`--user=root:${ROOT_PASSWORD}`];
  return new Etcd3({ hosts, auth: { username: 'root', password: ROOT_PASSWORD } });
}

/** Whether the password is accepted. Throws any error other than a rejected login. */
export async function canLogIn(client: Etcd3, name: string, password: string): Promise<boolean> {
  try {
    await client.auth.authenticate({ name, password });
    return true;
  } catch (error) {
    if (REFUSALS.test(String(error))) return false;
    throw error;
  }
}

/** Returns a client that logs in as this user. */
export function clientOf(endpoints: readonly string[], username: string, password: string): Etcd3 {
  return new Etcd3({ hosts: [...endpoints], auth: { username, password } });
}

/**
 * Lists users with their roles, and roles with their permissions in etcd's order. Users in `skip`
 * are omitted.
 */
export async function readUsers(client: Etcd3, skip: readonly string[] = []): Promise<string[]> {
  const lines: string[] = [];
  const { users } = await client.auth.userList();
  for (const name of [...users].sort()) {
    if (skip.includes(name)) continue;
    const { roles } = await client.auth.userGet({ name });
    lines.push(`user ${name}: ${roles.join(', ')}`);
  }
  const { roles } = await client.auth.roleList();
  for (const role of [...roles].sort()) {
    // etcd 3.6 and later report a permission that root was never granted.
    if (role === 'root') continue;
    const { perm } = await client.auth.roleGet({ role });
    const list = perm.map(
      ({ permType, key, range_end }) =>
        `${permType} ${key.toString('hex')}-${range_end.toString('hex')}`,
    );
    lines.push(`role ${role}: ${list.join(', ')}`);
  }
  return lines;
}

/** Flags that make the source's leader keep few entries after taking a snapshot. */
export function shortLogFlags(etcd: EtcdBinaries): string[] {
  return logFlags(etcd, 100);
}

/** Writes until the leader has discarded its current log. etcd 3.4 always keeps 5,000 entries. */
export async function outgrowLog(root: Etcd3, { line }: EtcdBinaries): Promise<void> {
  let remaining = line === '3.4' ? 5_500 : 500;
  const worker = async (): Promise<void> => {
    while (remaining > 0) {
      remaining -= 1;
      await root.put(`churn/${remaining % 50}`).value(String(remaining));
    }
  };
  await Promise.all(Array.from({ length: 32 }, worker));
}
