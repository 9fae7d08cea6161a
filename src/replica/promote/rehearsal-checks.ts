import { describeLeases, describeReaders } from '../../client-apps/inherited-leases/describe.ts';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { diskSpaceShortage } from '../../base/util/files.ts';
import { required } from '../../base/util/required.ts';
import { formatCountOf } from '../../base/util/units.ts';
import type { Context } from '../../config/context.ts';
import type { PromotionIssue } from '../../promotion/issues.ts';
import { CONFIRM_CLEANUP } from '../../status/cleanup-status.ts';
import { leaseIds } from '../../etcd/client/leases.ts';
import { MemberClients } from '../virtual-members/member-clients.ts';
import { EXTENDED_TTL_SECONDS } from '../core/extend-leases.ts';
import type { ReplicaSession } from '../session/session.ts';
import { countLastingWatchers } from './lasting-watchers.ts';
import { RECENT_WRITE_MS } from './source-use.ts';

/** The base, the copy that is sent to the members, and the standby's saved data. */
const DATABASE_COPIES = 3;

/**
 * Throws PROMOTE_INCONSISTENT unless the rehearsal could be undone. Returns warnings about the
 * standby's clients.
 */
export async function checkRehearsal(
  context: Context,
  session: ReplicaSession,
): Promise<(PromotionIssue | string)[]> {
  requireNoForwarding(session);
  const { databaseBytes = 0 } = session.readiness.figures;
  const needed = DATABASE_COPIES * databaseBytes;
  const shortage = await diskSpaceShortage(context.config.dataDir.path, needed);
  if (shortage !== undefined)
    throw refused(`a rehearsal needs room for three times the database (${shortage})`);
  if (session.cluster.nonVoters !== undefined)
    throw refused('a member is still joining the standby: promote or remove it first');
  using clients = await MemberClients.open(context, session.clientPorts).catch((error: unknown) => {
    throw refused(`the rehearsal could not be undone, because ${errorText(error)}`);
  });
  const ports = clients.all.map(({ port }) => port);
  const watchers = await countLastingWatchers(context, ports, session.ended);
  const { client } = required(clients.all[0], "a member's client");
  const { config } = context;
  // The standby has the source's users, and may be configured by its peer URLs alone.
  const access = {
    ...config,
    destUser: client.user,
    destEndpoints: config.destEndpoints.length > 0 ? config.destEndpoints : [client.endpoint],
  };
  return [
    watchers > 0 && {
      kind: 'standby-watchers' as const,
      text: describeReaders(formatCountOf(watchers, 'watcher')),
    },
    ...describeLeases((await leaseIds(client)).length, EXTENDED_TTL_SECONDS, access),
    session.forwardsWrites &&
      `writes to the standby will no longer be forwarded, and are discarded when the rehearsal ends. Forwarding then stays off until you run ${CONFIRM_CLEANUP}`,
  ].filter(text => text !== false);
}

/** Throws PROMOTE_SOURCE_WRITTEN if real clients write through the standby. */
export function requireNoForwarding({ forwarder }: ReplicaSession): void {
  const agoMs = performance.now() - forwarder.lastUsedMs;
  if (agoMs >= RECENT_WRITE_MS) return;
  const text = `a client wrote through the standby ${Math.round(agoMs / 1_000)} s ago, and a rehearsal would discard its writes: move it to the primary, and try again ${RECENT_WRITE_MS / 1_000} s later`;
  throw new SyncerError('PROMOTE_SOURCE_WRITTEN', text);
}

function refused(text: string): SyncerError {
  return new SyncerError('PROMOTE_INCONSISTENT', text);
}
