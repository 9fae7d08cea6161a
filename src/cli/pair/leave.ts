import { existsSync } from 'node:fs';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Context } from '../../config/context.ts';
import { removeStoredLearner } from '../../learner/membership/remove-learner.ts';
import type { SharedLearnerRemoval } from '../../modes/definition.ts';
import { openSocket } from '../../server/admin-client.ts';
import type { Status } from '../../server/status/status.ts';
import { recordLeft } from '../../storage/data-dir/left-learner.ts';
import { ALL_MODES, modeOf } from '../modes.ts';
import { warnOfUnfinished } from './unfinished.ts';

const ASK_OTHERS =
  'With --ha, another instance may have added a newer learner: run this command there too.';
const STOP_OTHERS =
  'Another instance that is still running will take over and add a new learner: stop it, and run this command there too.';

export interface Departure {
  readonly memberId: bigint;
  /** False if the learner had been removed before. */
  readonly wasMember: boolean;
  /** What the operator may still have to do. */
  readonly note: string | undefined;
}

/**
 * Removes the learner, and records in the data directory that this was deliberate, so that a restart
 * with --join does not add a new one. Throws RELEASE_REFUSED if another instance would keep
 * replicating, and DATA_DIR if no learner is known.
 *
 * @param context in the current direction of replication
 */
export async function leaveSource(context: Context): Promise<Departure> {
  await warnOfUnfinished(context, 'leave');
  const { dataDir, ha } = context.config;
  const local = await unlessUnknown(readLocalStatus(context), context);
  const isShared = local ? local.ha !== undefined : ha || existsSync(dataDir.instances);
  const other = isShared && (await unlessUnknown(findOtherInstance(context, local), context));
  if (other) throw stillReplicating(other);

  const own = (await dataDir.identity.read()) && (await removeStoredLearner(context));
  if (own !== undefined) await recordLeft(dataDir, own.memberId);
  // A passive instance that follows no other cannot be seen.
  if (own?.wasMember) return { ...own, note: local?.ha && STOP_OTHERS };
  const { memberId, usedBy, note } = await leaveShared(context);
  if (usedBy !== undefined) throw stillReplicating(`instance ${usedBy}`);
  if (memberId !== undefined) return { memberId, wasMember: true, note };
  if (own !== undefined) return { ...own, note };
  const text = `no learner is recorded in ${dataDir}`;
  throw new SyncerError('DATA_DIR', note === undefined ? text : `${text}. ${note}`);
}

async function readLocalStatus({ config }: Context): Promise<Status | undefined> {
  using socket = await openSocket(config.dataDir.root);
  return (await socket?.call({ path: '/status' })) as Status | undefined;
}

/** Describes an instance, other than the data directory's, that is replicating or ready to take over. */
async function findOtherInstance(
  context: Context,
  local: Status | undefined,
): Promise<string | undefined> {
  if (local?.phase === 'promoted') return undefined;
  const { role, passive_instances: followers = 0, writer } = local?.ha ?? {};
  if (role === 'writer') return followers > 0 ? 'a passive instance' : undefined;
  if (writer !== undefined) return `instance ${writer.name}`;
  return await modeOf(context.config).findActiveInstance(context);
}

/** The source must be able to shed its learner while the destination is down, or the service hangs. */
function unlessUnknown<T>(lookup: Promise<T>, { logger }: Context): Promise<T | undefined> {
  const text = 'could not check for running instances, which may add a new learner';
  return lookup.catch(error => void logger.warn({ reason: errorText(error) }, text));
}

/** Under --ha, another instance may have added a newer learner than this data directory's. */
async function leaveShared(
  context: Context,
): Promise<SharedLearnerRemoval & { readonly note?: string }> {
  try {
    for (const mode of ALL_MODES) {
      const removal = await mode.removeSharedLearner?.(context);
      if (removal !== undefined) return removal;
    }
    return { note: ASK_OTHERS };
  } catch (error) {
    return { note: `${ASK_OTHERS} It could not be looked up: ${errorText(error)}` };
  }
}

function stillReplicating(instance: string): SyncerError {
  const text = `the learner remains, because ${instance} would keep replicating: stop every instance, wait a few seconds, and repeat this command`;
  return new SyncerError('RELEASE_REFUSED', text);
}
