import type { EtcdMember } from '../../kit/cluster.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import { until } from '../../kit/until.ts';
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
export async function startPair(options: DrillOptions): Promise<ReplicaPair> {
  return await ReplicaPair.start({
    programs: options.source,
    standbyPrograms: options.destination,
    size: 3,
    sourceSize: 3,
    sourceFlags: ETCD_FLAGS,
    standbyFlags: ETCD_FLAGS,
    syncerArgs: ['--forward-writes'],
  });
}

export async function enableAuth({ source }: ReplicaPair): Promise<void> {
  for (const command of AUTH_SETUP) await source.etcdctl(command.split(' '));
  source.ctlFlags = [`--user=root:${PASSWORD}`];
}

export async function startSyncer(pair: ReplicaPair): Promise<void> {
  pair.syncer.start(['--source-user=root', `--source-password-file=${pair.secretFile(PASSWORD)}`]);
  await pair.syncer.until(({ phase }) => phase === 'replicating', 120_000);
}

export function standbyEndpoints({ members }: ReplicaPair): string[] {
  return members.map(({ clientUrl }) => clientUrl);
}

/** Waits until a real member leads the standby, which is only possible after a promotion. */
export async function standbyLeader(pair: ReplicaPair): Promise<EtcdMember> {
  let leader: EtcdMember | undefined;
  await until(async () => {
    for (const member of pair.members.filter(({ isRunning }) => isRunning)) {
      const status = await pair.ctl(['endpoint', 'status', '-w', 'fields'], member);
      const id = /"MemberID" : (\d+)/.exec(status)?.[1];
      if (id !== undefined && id === /"Leader" : (\d+)/.exec(status)?.[1]) leader = member;
    }
    return leader !== undefined;
  }, 'a leader of the standby');
  return leader as EtcdMember;
}
