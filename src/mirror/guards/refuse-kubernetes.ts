import { hasKubernetesKeys } from '../../client-apps/kubernetes.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { kubernetesRefusal } from '../../promotion/skip-compaction.ts';
import type { PromotionRequest } from '../../promotion/types.ts';

/** Throws CONFIG_INVALID if the request must not skip the compaction. */
export async function refuseForKubernetes(
  { config }: Context,
  client: EtcdClient,
  request: PromotionRequest,
  isStandbyOnly = false,
): Promise<void> {
  if (request.skipCompaction && (await hasKubernetesKeys(client, keyFilterOf(config))))
    throw kubernetesRefusal(request, isStandbyOnly);
}
