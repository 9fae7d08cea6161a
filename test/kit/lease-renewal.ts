import { expect } from 'vitest';
import type { EtcdCluster } from './cluster.ts';

/** Lets a lease age, runs `action`, and expects a keepalive to follow. The lease's ID is in hex. */
export async function expectRenewalAfter(
  action: () => void,
  cluster: EtcdCluster,
  lease: string,
): Promise<void> {
  const remaining = async (): Promise<number> =>
    Number(/remaining\((\d+)s/.exec(await cluster.etcdctl(['lease', 'timetolive', lease]))?.[1]);
  const polling = { interval: 500 };
  const aged = (await remaining()) - 2;
  await expect.poll(remaining, polling).toBeLessThan(aged);
  action();
  await expect.poll(remaining, polling).toBeGreaterThanOrEqual(aged);
}
