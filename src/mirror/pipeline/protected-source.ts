import { errorText } from '../../base/errors/errors.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { hasAuth } from '../../etcd/client/has-auth.ts';

/** False if the source is known not to require a login now, or that is not replicated. Never rejects. */
export async function mayRequireLogin(context: Context): Promise<boolean> {
  const { config, logger } = context;
  if (config.source !== 'raft' || config.auth === 'skip') return false;
  // The peer ports do not tell.
  if (config.sourceEndpoints.length === 0) return config.destUser !== undefined;
  try {
    using client = await sourceCluster(context).connect();
    return await hasAuth(client);
  } catch (error) {
    logger.info(
      { reason: errorText(error) },
      'could not tell whether the primary has auth enabled',
    );
    return true;
  }
}
