import { CertificateFolder } from '../../kit/certs.ts';
import { createEtcdPki } from '../../kit/etcd-pki.ts';
import { FaultLink } from '../../kit/fault-link.ts';
import type { DrillOptions } from '../findings.ts';
import { ApiServer } from './api-server.ts';
import { mustConverge } from './compare.ts';
import { ControllerManager } from './controller-manager.ts';
import { EtcdSites, httpsUrl } from './etcd-sites.ts';
import { InformerClient } from './informer-client.ts';
import { createClusterPki, writeKubeconfig } from './pki.ts';
import { createWorkload, NAMESPACE, scale, unreconciled } from './workload.ts';

/** The Deployment's replica count when a scenario begins. */
export const INITIAL_REPLICAS = 2;

export interface Programs {
  readonly apiServer: string;
  readonly controllerManager: string;
  readonly client: string;
}

/** A Kubernetes control plane with an API server at each site. */
export interface ControlPlane {
  readonly etcd: EtcdSites;
  readonly sourceApi: ApiServer;
  readonly standbyApi: ApiServer;
  /** Starts another API server at the standby. */
  readonly startStandbyApi: () => Promise<ApiServer>;
  /** The only address that the controller manager and the client know. */
  readonly loadBalancer: FaultLink;
  readonly controllerManager: ControllerManager;
  readonly client: InformerClient;
}

/**
 * Starts Kubernetes at the source, and then adds the standby and its API server. On return the load balancer points to
 * the source, the Deployment is reconciled, and the client is writing.
 */
export async function startControlPlane(
  resources: AsyncDisposableStack,
  programs: Programs,
  options: DrillOptions,
  sourceElectionTimeoutMs: number,
): Promise<ControlPlane> {
  const folder = resources.use(new CertificateFolder());
  const pki = await createClusterPki(folder);
  const source = { programs: options.source, pki: await createEtcdPki(folder, 'source') };
  const standby = { programs: options.destination, pki: await createEtcdPki(folder, 'standby') };
  const etcd = await EtcdSites.start(resources, source, standby, sourceElectionTimeoutMs);

  const sourceApi = resources.use(
    await ApiServer.start(programs.apiServer, pki, etcd.sourceUrl, source.pki.apiServerClient),
  );
  await createWorkload(sourceApi);
  await etcd.replicate();
  const startStandbyApi = async (): Promise<ApiServer> =>
    resources.use(
      await ApiServer.start(programs.apiServer, pki, etcd.standbyUrl, standby.pki.apiServerClient),
    );
  const standbyApi = await startStandbyApi();

  const loadBalancer = resources.use(await FaultLink.start(sourceApi.url));
  const kubeconfig = (user: 'admin' | 'controllerManager'): string =>
    writeKubeconfig(folder, user, httpsUrl(loadBalancer), pki[user]);
  const controllerManager = resources.use(
    new ControllerManager(programs.controllerManager, kubeconfig('controllerManager')),
  );
  const client = resources.use(new InformerClient(programs.client, kubeconfig('admin'), NAMESPACE));
  await scale(sourceApi, INITIAL_REPLICAS);
  await mustConverge('the first Pods', async () => {
    const problems = await unreconciled(sourceApi, INITIAL_REPLICAS);
    return problems.length === 0 ? [] : [...problems, ...controllerManager.exits];
  });
  await client.write(60);
  return { etcd, sourceApi, standbyApi, startStandbyApi, loadBalancer, controllerManager, client };
}

/** Points the load balancer to `api`, and resets its open connections. */
export function switchClients({ loadBalancer }: ControlPlane, api: ApiServer): void {
  loadBalancer.target = api.url;
  loadBalancer.reset();
}
