import type { Context } from '../../config/context.ts';
import { compactionWarnings } from '../../promotion/compaction.ts';
import { readCompactionFacts } from '../../promotion/compaction-facts.ts';
import { ClientPorts, type ClientPortsOptions } from '../peer/client-ports.ts';

/**
 * Warns if nothing is known to compact the standby once it is promoted. Start it before revisions
 * are skipped, which ends with a compaction. Never rejects.
 */
export async function checkStandbyCompaction(
  context: Context,
  options: ClientPortsOptions,
  signal: AbortSignal,
): Promise<readonly string[]> {
  using ports = new ClientPorts(context, options);
  const found = options.members.map(async member => (await ports.findFor(member))[0]);
  const facts = await readCompactionFacts(found, context.logger, signal);
  return compactionWarnings({ ...facts, isReplicated: true });
}
