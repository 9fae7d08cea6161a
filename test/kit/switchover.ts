import type { SwitchoverAttempt, SwitchoverCheck } from '../../src/status/switchover-status.ts';
import type { SWITCHOVER_PATHS } from '../../src/server/operations/api.ts';
import type { EtcdMember } from './cluster.ts';
import { HTTP_TOKEN, type ReplicaPair } from './replica-pair.ts';
import { until } from './until.ts';

/** A pair, or one of its instances under --ha. */
type Target = Pick<ReplicaPair, 'syncer'>;
type Path = (typeof SWITCHOVER_PATHS)[keyof typeof SWITCHOVER_PATHS];

/** Calls a switchover route. Throws with the response's body unless its status is 2xx. */
export async function post({ syncer }: Target, path: Path, body = {}): Promise<unknown> {
  const response = await fetch(`http://${syncer.httpAddress}${path}`, {
    method: 'POST',
    headers: {
      authorization: `Bearer ${HTTP_TOKEN}`,
      'content-type': 'application/json',
      connection: 'close',
    },
    body: JSON.stringify(body),
  });
  if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
  return await response.json();
}

export async function checkSwitchover(pair: Target): Promise<SwitchoverCheck> {
  return (await post(pair, '/v1/switchover/check')) as SwitchoverCheck;
}

/** Waits until nothing blocks a switchover, and returns the source's cluster ID. */
export async function untilSwitchable(pair: Target): Promise<string> {
  let from = '';
  await until(async () => {
    const { source, blockers } = await checkSwitchover(pair);
    if (blockers.length > 0) throw new Error(blockers.join('; '));
    from = source.cluster_id;
    return true;
  }, 'a switchover to be possible');
  return from;
}

export async function beginSwitchover(pair: Target): Promise<void> {
  // Under load, a member may fall behind between the check and the request.
  const from = await untilSwitchable(pair);
  await until(async () => (await post(pair, '/v1/switchover', { from })) !== undefined, 'a start');
}

/** Waits for the outcome of the switchover that the running process has started or resumed. */
export async function untilOutcome({ syncer }: Target): Promise<SwitchoverAttempt> {
  let attempt: SwitchoverAttempt | undefined;
  await syncer.until(({ switchover }) => {
    attempt = switchover?.attempt;
    return attempt?.step === 'completed' || attempt?.step === 'rolled-back';
  });
  return attempt as SwitchoverAttempt;
}

/** Swaps the roles, and waits until replication runs in the new direction. Throws on a rollback. */
export async function switchOver(pair: Target): Promise<void> {
  await beginSwitchover(pair);
  const { step, error } = await untilOutcome(pair);
  if (step !== 'completed') throw new Error(error?.message);
  await pair.syncer.until(({ phase }) => phase === 'replicating');
}

/** Counts the snapshots that all runs of etcd-syncer have sent, including those for seeding. */
export function snapshotsSent({ syncer }: ReplicaPair): number {
  return syncer.output.split('sending snapshot to standby member').length - 1;
}

/** Waits until one of the given members leads their cluster, which never happens in a standby. */
export async function leaderOf(
  pair: ReplicaPair,
  members: readonly EtcdMember[],
): Promise<EtcdMember> {
  let leader: EtcdMember | undefined;
  await until(async () => {
    for (const member of members.filter(({ isRunning }) => isRunning)) {
      const status = await pair.ctl(['endpoint', 'status', '-w', 'fields'], member);
      const id = /"MemberID" : (\d+)/.exec(status)?.[1];
      if (id !== undefined && id === /"Leader" : (\d+)/.exec(status)?.[1]) leader = member;
    }
    return leader !== undefined;
  }, 'a real member to lead');
  return leader as EtcdMember;
}

/** Waits until every member of both clusters has the same revision and hash. Both must be idle. */
export async function untilAllEqual(pair: ReplicaPair): Promise<void> {
  const urls = [...pair.source.members, ...pair.members].map(({ clientUrl }) => clientUrl);
  await until(async () => {
    const hashes = await Promise.all(urls.map(url => pair.hashOf(url)));
    if (new Set(hashes.map(hash => JSON.stringify(hash))).size === 1) return true;
    throw new Error(JSON.stringify(hashes));
  }, 'equal hashes at all members');
}
