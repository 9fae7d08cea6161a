import { errorText } from '../../../base/errors/errors.ts';
import { createLogger } from '../../../base/logger.ts';
import { startRepeating } from '../../../base/util/pause.ts';
import { destinationCluster, sourceCluster } from '../../../clusters/cluster.ts';
import type { Context } from '../../../config/context.ts';

const CHECK_MS = 2_000;

/**
 * Reports a configured list of endpoints that names several clusters. A list is surveyed until all
 * of its endpoints have answered for the same cluster, since the wrong one may be down at first.
 */
export class EndpointWatch {
  mismatch: string | undefined;

  /** @param context its configuration is the one that the operator wrote */
  start({ config, environment, logger }: Context): AsyncDisposable {
    // Replication logs the connection errors.
    const silent = {
      config,
      environment,
      logger: createLogger({ level: 'silent', format: 'json' }),
    };
    const clusters = [sourceCluster(silent), destinationCluster(silent)];
    const unanswered = (error: unknown): void =>
      logger.debug({ reason: errorText(error) }, 'could not compare the endpoints');
    return startRepeating(async signal => {
      const notUnanimous = clusters.filter(({ isUnanimous }) => !isUnanimous);
      await Promise.all(notUnanimous.map(cluster => cluster.survey(signal).catch(unanswered)));
      this.mismatch = clusters.map(({ mismatch }) => mismatch).find(Boolean);
    }, CHECK_MS);
  }
}
