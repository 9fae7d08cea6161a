import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { formatId } from '../../transport/peer-http.ts';
import type { PeerPorts } from '../peer/peer-ports.ts';

/** Short, because a majority already serves, and clients are waiting. */
const READ_TIMEOUT_MS = 250;

/** Returns a warning for each of these members of a promoted cluster that fails a linearizable read. */
export async function warnOfStragglers(
  ports: Pick<PeerPorts, 'awaitApplied'>,
  members: readonly Member[],
  logger: Logger,
): Promise<readonly string[]> {
  const check = async (member: Member): Promise<readonly string[]> => {
    try {
      await orAborted(ports.awaitApplied(member), AbortSignal.timeout(READ_TIMEOUT_MS));
      return [];
    } catch (error) {
      const { id, name, clientUrls } = member;
      const text = `member ${name || formatId(id)} was not serving when the promotion ended: keep clients off ${clientUrls.join(', ') || 'it'} until \`etcdctl endpoint health\` succeeds there`;
      logger.warn({ reason: errorText(error) }, text);
      return [text];
    }
  };
  return (await Promise.all(members.map(check))).flat();
}
