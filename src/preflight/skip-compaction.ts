import { hasKubernetesKeys } from '../client-apps/kubernetes.ts';
import { type Finding, unread, warning } from '../base/errors/finding.ts';
import { sourceCluster } from '../clusters/cluster.ts';
import type { Context } from '../config/context.ts';
import { sourceFilterOf } from '../config/key-filter.ts';

const CHECK = 'promotion options';

/** Finds a stored --skip-compaction that a failover would refuse. It must not stop replication. */
export async function checkSkipCompaction(context: Context): Promise<readonly Finding[]> {
  const { config } = context;
  if (
    !config.skipCompaction ||
    config.source === 'zookeeper' ||
    config.sourceEndpoints.length === 0
  )
    return [];
  try {
    using source = await sourceCluster(context).connect();
    if (!(await hasKubernetesKeys(source, sourceFilterOf(config)))) return [];
  } catch (error) {
    return [unread(CHECK, "could not search for Kubernetes' keys", error)];
  }
  const text =
    "a promotion refuses skip-compaction for Kubernetes' data: remove it from the configuration";
  return [warning(CHECK, 'CONFIG_INVALID', text)];
}
