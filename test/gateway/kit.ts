import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { connect } from 'node:http2';
import { onTestFinished } from 'vitest';
import type { EtcdCluster } from '../kit/cluster.ts';
import type { GatewayProcess } from '../kit/gateway.ts';
import { freePort } from '../kit/ports.ts';
import { runCommand } from '../kit/run-command.ts';

interface Endpoints {
  readonly endpoints: readonly string[];
}

export const DOWN = { endpoints: [`http://127.0.0.1:${await freePort()}`] };

/** Enables auth, with a user that may read only the checkpoint prefix. */
export const WITH_READER = [
  'user add root:pw',
  'user grant-role root root',
  'user add reader:pw',
  'role add reader',
  'role grant-permission reader read --prefix __etcd_syncer__/',
  'user grant-role reader reader',
  'auth enable',
];
export const AS_READER = ['--source-user=reader:pw', '--dest-user=reader:pw'];

export function between(source: Endpoints, destination: Endpoints): string[] {
  return [`--source-endpoints=${source.endpoints}`, `--dest-endpoints=${destination.endpoints}`];
}

/** Opens a connection that has reached a member, and leaves it idle. */
export async function holdConnection({ address }: GatewayProcess): Promise<{ isClosed: boolean }> {
  const session = connect(`http://${address}`);
  onTestFinished(() => session.destroy());
  const state = { isClosed: false };
  for (const event of ['error', 'close']) session.on(event, () => (state.isClosed = true));
  await once(session, 'remoteSettings');
  return state;
}

/** Restores a single member from a new backup. The token decides the cluster's ID. */
export async function restore(cluster: EtcdCluster, token: string): Promise<void> {
  const member = cluster.members[0]!;
  const { name, dataDir, advertisedPeerUrl: url } = member;
  await cluster.etcdctl(['snapshot', 'save', `${dataDir}.db`]);
  await member.stop('SIGKILL');
  rmSync(dataDir, { recursive: true });
  const flags = `--data-dir=${dataDir} --name=${name} --initial-cluster=${name}=${url} --initial-advertise-peer-urls=${url} --initial-cluster-token=${token}`;
  await runCommand(
    `${cluster.programs.etcd}utl`,
    `snapshot restore ${dataDir}.db ${flags}`.split(' '),
  );
  member.start();
  await cluster.ready();
}
