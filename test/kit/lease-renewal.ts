import type { EtcdCluster } from './cluster.ts';
import { until } from './until.ts';

/** Lets a lease age, runs `action`, and expects a keepalive to follow. The lease's ID is in hex. */
export async function expectRenewalAfter(
  action: () => void,
  cluster: EtcdCluster,
  lease: string,
): Promise<void> {
  const remaining = async (): Promise<number> =>
    Number(/remaining\((\d+)s/.exec(await cluster.etcdctl(['lease', 'timetolive', lease]))?.[1]);
  const aged = (await remaining()) - 2;
  await until(async () => (await remaining()) < aged, 'the lease to age');
  action();
  await until(async () => (await remaining()) >= aged, 'the lease to be renewed');
}
