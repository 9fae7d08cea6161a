import type { Findings } from '../findings.ts';
import { converge, differences, pluck } from './compare.ts';
import type { ControlPlane } from './control-plane.ts';
import type { ClientReport } from './informer-client.ts';
import {
  type LeaderLease,
  leaderLease,
  listConfigMaps,
  NAMESPACE,
  scale,
  unreconciled,
} from './workload.ts';

/** Where a scenario records its results. */
export type Results = Pick<Findings, 'figure' | 'check' | 'none'>;

export function prefixed(results: Results, prefix: string): Results {
  return {
    figure: (what, value) => results.figure(`${prefix}: ${what}`, value),
    check: (what, holds, shown) => results.check(`${prefix}: ${what}`, holds, shown),
    none: (what, found) => results.none(`${prefix}: ${what}`, found),
  };
}

/** Compares the informer, a fresh list at the standby's API server, and the standby's keys. The writer must be paused. */
export async function checkViewsAgree(plane: ControlPlane, results: Results): Promise<void> {
  const { client, standbyApi, etcd } = plane;
  const stale = await converge(async () =>
    differences((await client.report()).informer.objects, await listConfigMaps(standbyApi)),
  );
  results.none('differences between the informer and a fresh list', stale);
  const listed = pluck(await listConfigMaps(standbyApi), 'resourceVersion');
  const stored = await etcd.standbyRevisions(`/registry/configmaps/${NAMESPACE}/`);
  results.none('differences between that list and etcd', differences(listed, stored));
  results.figure('ConfigMaps compared', Object.keys(stored).length);
}

export async function checkControllersWork(
  { standbyApi }: ControlPlane,
  results: Results,
  replicas: number,
): Promise<void> {
  await scale(standbyApi, replicas);
  const problems = await converge(() => unreconciled(standbyApi, replicas));
  results.none(`unreconciled after scaling to ${replicas} Pods`, problems);
}

/** Checks that the controller manager still renews the lease that it had `before`. */
export async function checkLeaseKept(
  { standbyApi, controllerManager }: ControlPlane,
  results: Results,
  before: LeaderLease,
): Promise<void> {
  const current = await leaderLease(standbyApi);
  const notRenewed = await converge(async () => {
    const { renewTime } = await leaderLease(standbyApi);
    return renewTime === current.renewTime ? [`not renewed since ${renewTime}`] : [];
  });
  const { holderIdentity, acquireTime } = await leaderLease(standbyApi);
  const isSameTerm = holderIdentity === before.holderIdentity && acquireTime === before.acquireTime;
  results.none("interruptions of the controller manager's lease", [
    ...notRenewed,
    ...(isSameTerm ? [] : [`acquired again at ${acquireTime}`]),
    ...controllerManager.exits,
  ]);
}

/** The informer's requests between two reports. */
export function requestsBetween(before: ClientReport, after: ClientReport): readonly string[] {
  return after.informer.requests.slice(before.informer.requests.length);
}
