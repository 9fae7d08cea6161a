import type { Finding } from '../../base/errors/finding.ts';
import { raftPreflight } from '../../learner/preflight/join-checks.ts';
import { hostPreflight } from '../../preflight/host.ts';
import { checkOneCluster } from '../../preflight/one-cluster.ts';
import type { SourcePreflightOptions } from '../../preflight/options.ts';
import { watchPreflight } from '../../watch/watch-checks.ts';

/** Checks the host and the primary of a service without a standby. */
export async function* recordingPreflight(
  options: SourcePreflightOptions,
): AsyncGenerator<Finding> {
  yield* hostPreflight(options);
  yield* (options.config.source === 'watch' ? watchPreflight : raftPreflight)(options);
  yield* await checkOneCluster('source', options);
}
