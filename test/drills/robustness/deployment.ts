import { type EtcdPki, pairTls } from '../../kit/etcd-pki.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import type { DrillOptions } from '../findings.ts';

/** The users, their password and the prefix are also named in clients/connection.go. */
const PASSWORD = 'drill';
const AUTH_SETUP = [
  `user add root:${PASSWORD}`,
  'user grant-role root root',
  `user add app:${PASSWORD}`,
  'role add app',
  'role grant-permission app --prefix=true readwrite /drill/',
  'user grant-role app app',
  'auth enable',
];

/** The Go client logs in for every stream that it opens, so password hashes are kept cheap. */
const ETCD_FLAGS = ['--auth-token=simple', '--bcrypt-cost=4'];

/** Starts three members on each side. etcd-syncer is not started yet. */
export async function startPair(options: DrillOptions, pki?: EtcdPki): Promise<ReplicaPair> {
  const tls = pki && pairTls(pki, pki);
  return await ReplicaPair.start({
    ...tls,
    programs: options.source,
    standbyPrograms: options.destination,
    size: 3,
    sourceSize: 3,
    sourceFlags: ETCD_FLAGS,
    standbyFlags: ETCD_FLAGS,
    syncerArgs: ['--forward-writes', ...(tls?.syncerArgs ?? [])],
  });
}

export async function enableAuth({ source }: ReplicaPair): Promise<void> {
  for (const command of AUTH_SETUP) await source.etcdctl(command.split(' '));
  source.ctlFlags = [...source.ctlFlags, `--user=root:${PASSWORD}`];
}

export async function startSyncer(pair: ReplicaPair): Promise<void> {
  pair.syncer.start(['--source-user=root', `--source-password-file=${pair.secretFile(PASSWORD)}`]);
  await pair.syncer.until(({ phase }) => phase === 'replicating', 120_000);
}

export function standbyEndpoints({ members }: ReplicaPair): string[] {
  return members.map(({ clientUrl }) => clientUrl);
}
