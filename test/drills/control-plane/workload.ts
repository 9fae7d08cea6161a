import type { ApiServer } from './api-server.ts';
import type { ConfigMaps } from './informer-client.ts';

export const NAMESPACE = 'drill';
const CORE = `/api/v1/namespaces/${NAMESPACE}`;
const APPS = `/apis/apps/v1/namespaces/${NAMESPACE}`;
const LEASE = '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager';

interface List<T = object> {
  readonly items: readonly (T & {
    readonly metadata: { readonly name: string; readonly resourceVersion: string };
  })[];
}

export interface LeaderLease {
  readonly holderIdentity: string;
  readonly acquireTime: string;
  readonly renewTime: string;
}

/** Creates the namespace and a Deployment without replicas. Its Pods will stay pending, as there are no nodes. */
export async function createWorkload(api: ApiServer): Promise<void> {
  await api.send('POST', '/api/v1/namespaces', { metadata: { name: NAMESPACE } });
  const labels = { app: 'web' };
  await api.send('POST', `${APPS}/deployments`, {
    metadata: { name: 'web' },
    spec: {
      replicas: 0,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers: [{ name: 'web', image: 'web' }] } },
    },
  });
}

export async function scale(api: ApiServer, replicas: number): Promise<void> {
  await api.send('PATCH', `${APPS}/deployments/web`, { spec: { replicas } });
}

/** Lists what the controllers still have to reconcile before the Deployment has `replicas` Pods. */
export async function unreconciled(api: ApiServer, replicas: number): Promise<string[]> {
  const { status } = await api.get<{ status: { replicas?: number } }>(`${APPS}/deployments/web`);
  const replicaSets = (await api.get<List>(`${APPS}/replicasets`)).items.length;
  const pods = (await api.get<List>(`${CORE}/pods`)).items.length;
  return [
    ...(replicaSets === 1 ? [] : [`${replicaSets} ReplicaSets`]),
    ...(pods === replicas ? [] : [`${pods} Pods instead of ${replicas}`]),
    ...(status.replicas === replicas ? [] : [`status.replicas is ${status.replicas}`]),
  ];
}

/** A consistent list, as `kubectl get` requests it. */
export async function listConfigMaps(api: ApiServer): Promise<ConfigMaps> {
  const { items } = await api.get<List<{ data: { value: string } }>>(`${CORE}/configmaps`);
  return Object.fromEntries(
    items.map(({ metadata: { name, resourceVersion }, data: { value } }) => [
      name,
      { resourceVersion, value },
    ]),
  );
}

export async function leaderLease(api: ApiServer): Promise<LeaderLease> {
  return (await api.get<{ spec: LeaderLease }>(LEASE)).spec;
}
