import { type Finding, unread, warning } from '../base/errors/finding.ts';
import { hasKubernetesKeys } from '../client-apps/kubernetes.ts';
import { sourceCluster } from '../clusters/cluster.ts';
import type { Context } from '../config/context.ts';
import { sourceFilterOf } from '../config/key-filter.ts';

const CHECK = 'promotion options';

/** Finds a stored --skip-compaction that Kubernetes' data rules out. It must not stop replication. */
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
    "for Kubernetes' data, a failover ignores skip-compaction, and a rehearsal or planned promotion refuses it: remove it from the configuration";
  return [warning(CHECK, 'CONFIG_INVALID', text)];
}
