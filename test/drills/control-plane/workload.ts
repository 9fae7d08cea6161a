import type { ApiServer } from './api-server.ts';
import type { ConfigMaps } from './informer-client.ts';

export const NAMESPACE = 'drill';
const CORE = `/api/v1/namespaces/${NAMESPACE}`;
const WEB: App = { namespace: NAMESPACE, name: 'web' };
const LEASE = '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager';

/** A Deployment. Its ReplicaSet and Pods have its name as the label `app`. */
export interface App {
  readonly namespace: string;
  readonly name: string;
}

export interface List<T = object> {
  readonly items: readonly (T & {
    readonly metadata: {
      readonly name: string;
      readonly uid: string;
      readonly resourceVersion: string;
    };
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
  await createDeployment(api, 0, WEB);
}

export async function createDeployment(api: ApiServer, replicas: number, app: App): Promise<void> {
  const labels = { app: app.name };
  await api.send('POST', `${appsPath(app)}/deployments`, {
    metadata: { name: app.name },
    spec: {
      replicas,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers: [{ name: 'web', image: 'web' }] } },
    },
  });
}

export async function scale(api: ApiServer, replicas: number, app: App = WEB): Promise<void> {
  await api.send('PATCH', `${appsPath(app)}/deployments/${app.name}`, { spec: { replicas } });
}

/** Lists what the controllers still have to reconcile before the Deployment has `replicas` Pods. */
export async function unreconciled(
  api: ApiServer,
  replicas: number,
  app: App = WEB,
): Promise<string[]> {
  const count = async (path: string): Promise<number> =>
    (await api.get<List>(`${path}?labelSelector=app=${app.name}`)).items.length;
  const { status } = await api.get<{ status: { replicas?: number } }>(
    `${appsPath(app)}/deployments/${app.name}`,
  );
  const replicaSets = await count(`${appsPath(app)}/replicasets`);
  const pods = await count(`/api/v1/namespaces/${app.namespace}/pods`);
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

function appsPath({ namespace }: App): string {
  return `/apis/apps/v1/namespaces/${namespace}`;
}
