import { call } from '../../base/http/client.ts';
import { TlsSource } from '../../base/tls/tls.ts';
import { ownEndpoints } from '../../clusters/identity.ts';
import { connectToMember } from '../../clusters/member-client.ts';
import type { Context } from '../../config/context.ts';
import { loadLogin, tlsFilesOf } from '../../config/load.ts';
import { compactionWarnings } from '../../promotion/compaction.ts';
import { type Port, readCompactionFacts } from '../../promotion/compaction-facts.ts';
import { urlOf } from '../../etcd/client/endpoint-url.ts';
import { MemberMetrics } from '../../etcd/client/member-metrics.ts';

/**
 * Returns the warnings for a promotion in mirror mode. Never rejects.
 *
 * @param isSourceCompacted undefined if unknown
 */
export async function checkDestinationCompaction(
  { config, environment, logger }: Context,
  isSourceCompacted: boolean | undefined,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const isReplicated = config.source === 'raft';
  if (isReplicated && isSourceCompacted === false) return [];
  const opening = TlsSource.open(tlsFilesOf('dest', config), logger);
  const open = async (endpoint: string): Promise<Port> => {
    const [url, tls] = [urlOf(endpoint), await opening];
    const login = loadLogin('dest', config, environment);
    const metrics = await MemberMetrics.fetch(url, tls);
    return {
      metrics: async () => metrics,
      json: (path, deadline) => call(url, { path, tls, signal: deadline }),
      connect: () => connectToMember(endpoint, tls, login),
    };
  };
  const facts = await readCompactionFacts(ownEndpoints('dest', config).map(open), logger, signal);
  const [tls] = await Promise.allSettled([opening]);
  if (tls.status === 'fulfilled') tls.value.close();
  const isCompacted = (isReplicated && isSourceCompacted) || facts.isCompacted;
  return compactionWarnings({ ...facts, isReplicated, isCompacted }, config.compactStandby);
}
