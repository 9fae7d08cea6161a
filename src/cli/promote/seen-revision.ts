import { errorText } from '../../base/errors/errors.ts';
import type { Context } from '../../config/context.ts';
import type { SeenRevision } from '../../promotion/types.ts';
import { fetchTrustedGateways } from '../pair/find/gateways.ts';

/** A gateway answers from memory. One that hangs must not delay a failover. */
const TIMEOUT_MS = 250;

/**
 * Returns the highest revision that a gateway on this host has seen at the primary. It would hold its
 * clients below that, so a failover has to pass it. Never rejects.
 */
export async function readSeenRevision({
  config,
  logger,
}: Context): Promise<SeenRevision | undefined> {
  const withoutGateway = (error: unknown): [] => {
    logger.warn({ reason: errorText(error) }, 'could not ask a gateway for its last revision');
    return [];
  };
  const answers = fetchTrustedGateways(config, process.env, TIMEOUT_MS);
  const gateways = await Promise.all(answers.map(each => each.catch(withoutGateway)));
  return gateways
    .flat()
    .flatMap(each => Object.values(each?.gateway.clusters ?? {}))
    .flatMap(({ cluster_id: clusterId, last_revision: revision }) =>
      clusterId === undefined || revision === undefined ? [] : { clusterId, revision },
    )
    .sort((a, b) => b.revision - a.revision)[0];
}
