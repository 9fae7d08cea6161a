import * as z from 'zod';
import { errorText } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import type { Context } from '../../config/context.ts';
import { askMajority } from '../virtual-members/removed-ids.ts';
import { isStandbyLog, wasLedSince } from '../core/terms.ts';
import { ClientPorts, type ClientPortsOptions } from '../peer/client-ports.ts';

const TIMEOUT_MS = 2_000;
const VARS = z.object({ 'raft.status': z.object({ term: z.number(), lead: z.string() }) });

/**
 * Asks whether etcd-syncer leads a cluster, or has led it since `knownTerm`. etcd's /debug/vars needs
 * neither a login nor a leader. Returns undefined unless a majority agrees.
 */
export async function askWasLed(
  context: Context,
  options: ClientPortsOptions,
  knownTerm: number,
): Promise<boolean | undefined> {
  using ports = new ClientPorts(context, options);
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const askAt = async (member: Member): Promise<boolean> => {
    const [port] = await orAborted(ports.findFor(member), signal);
    const { term, lead } = VARS.parse(await port.json('/debug/vars', signal))['raft.status'];
    // A cluster that was erased and adopted again may be led in a lower term.
    return wasLedSince(knownTerm, term) || (lead !== '0' && isStandbyLog(term));
  };
  try {
    return await askMajority(options.members, askAt);
  } catch (error) {
    context.logger.debug({ reason: errorText(error) }, "could not read the standby's term");
    return undefined;
  }
}
