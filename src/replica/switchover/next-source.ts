import { errorText } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import type { RunContext } from '../../config/context.ts';
import { openSource, type SourceAccess } from '../../learner/membership/source-access.ts';
import { peerUrl } from '../../transport/peer-http.ts';
import type { PlannedCluster } from '../records/switchover-record.ts';

/** The learner's two streams, its polls and its first messages each need one. */
const CONNECTIONS_PER_MEMBER = 4;
const CONNECT_TIMEOUT_MS = 1_000;

/**
 * Opens the next direction's source before the fence, so that clients do not wait while TLS files
 * are loaded and handshakes are made. A connection that fails here, or expires in the pool, is made
 * again when it is needed.
 *
 * @param context its configuration is that of the next direction
 */
export async function openNextSource(
  context: RunContext,
  { real }: PlannedCluster,
  until: AbortSignal,
): Promise<SourceAccess> {
  const source = await openSource(context, error => void context.errors.record(error));
  const timeout = { limitMs: CONNECT_TIMEOUT_MS, signal: until };
  const connect = async (member: Member): Promise<void> => {
    try {
      const url = await source.http.urlOf(member);
      await source.http.get(peerUrl(url, '/version'), {}, undefined, timeout);
    } catch (error) {
      context.logger.debug(
        { reason: errorText(error) },
        'could not connect to a member in advance',
      );
    }
  };
  await Promise.all(
    real.flatMap(member => Array(CONNECTIONS_PER_MEMBER).fill(member)).map(connect),
  );
  return source;
}
