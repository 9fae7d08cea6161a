import { errorText } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { withTimeout } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import { REVISION_METRIC, readMetricAfter } from '../peer/applied-metrics.ts';
import { ClientPorts, type ClientPortsOptions } from '../peer/client-ports.ts';

/** Short, because a firewall may drop the connections, and clients are waiting. */
const TIMEOUT_MS = 1_000;

/**
 * Reads the revision from the /metrics page of the first member that has applied entry `index`.
 * Returns undefined if none shows it in time. The peer ports have the revision too, but only with a
 * hash of the whole database.
 */
export async function readRevisionAfter(
  context: Context,
  options: ClientPortsOptions,
  index: number,
): Promise<number | undefined> {
  using ports = new ClientPorts(context, options);
  const done = new AbortController();
  const signal = withTimeout(done.signal, TIMEOUT_MS);
  const read = async (member: Member): Promise<number> => {
    const [port] = await ports.findFor(member);
    return await readMetricAfter(port, index, REVISION_METRIC, signal);
  };
  try {
    return await orAborted(Promise.any(options.members.map(read)), signal);
  } catch (error) {
    context.logger.info({ reason: errorText(error) }, 'could not read the revision from /metrics');
    return undefined;
  } finally {
    done.abort();
  }
}
