import { isHistoryLost } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { listMembers } from '../../learner/membership/source-members.ts';
import { learnerIn } from '../member-lists/learner-mark.ts';
import { adviseFollowing } from '../member-lists/standby-cluster.ts';
import { listStandby } from '../observe/locate-standby.ts';
import { readRecordSummary } from '../records/leader-record.ts';
import { isDestinationPrimary } from './find-reversal.ts';

const TIMEOUT_MS = 3_000;
/** `reset` changes neither cluster, and the next start adopts only a destination that is empty. */
const START_AGAIN =
  'The destination is not a seeded standby, so a failover is not possible. Only if the source is the right cluster, run `etcd-syncer reset`, and start etcd-syncer again';

/**
 * Adds the command for following a primary that has lost writes, since the catalogue cannot know the
 * standby's ID. If the operator has run it at another instance already, the error says that instead.
 */
export async function withOverwriteAdvice(context: Context, error: unknown): Promise<unknown> {
  if (!(error instanceof SyncerError)) return error;
  const { code, message, details, next } = error;
  if (!isHistoryLost(code) && code !== 'STANDBY_OTHER_SOURCE') return error;
  const unknown = (what: string) => (failure: unknown) =>
    void context.logger.info({ reason: errorText(failure) }, `could not read ${what}`);
  const view = await inTime(listStandby(context)).catch(unknown("the standby's cluster ID"));
  if (view === undefined) return error;
  if (await inTime(isSuperseded(context, view.members)).catch(unknown("the primary's members")))
    return superseded(
      context,
      'the standby follows the primary again through another instance',
      error,
    );
  if (!isHistoryLost(code)) return error;
  const isSeeded = view.members.some(isVirtual);
  const isPrimary = (): Promise<boolean | undefined> =>
    inTime(isDestinationPrimary(context)).catch(unknown("the standby's primary record"));
  // A promotion is imported only if it names this source, which one with older data may not.
  if (!isSeeded && (await isPrimary()))
    return superseded(context, 'the standby has been promoted', error);
  const advice = isSeeded
    ? adviseFollowing(view.clusterId, code === 'SOURCE_CLUSTER_MISMATCH')
    : START_AGAIN;
  const options = { cause: error, ...(next && { next }) };
  return new SyncerError(code, `${message}. ${advice}`, details, options);
}

/** @param change what has happened since the data directory was last used */
export function superseded({ config }: Context, change: string, cause?: unknown): SyncerError {
  const text = `${change}, and ${config.dataDir} is from before that: run \`etcd-syncer reset\` here, and start this instance again`;
  return new SyncerError('HISTORY_SUPERSEDED', text, {}, { cause });
}

/**
 * True if the standby has its data from a present learner of the source that this directory has never
 * known. The directory is not emptied unasked, because its log may have writes that no save has.
 */
async function isSuperseded(context: Context, standby: readonly Member[]): Promise<boolean> {
  const { dataDir } = context.config;
  const learner = learnerIn(standby);
  const known = [
    (await dataDir.identity.read())?.memberId,
    (await readRecordSummary(dataDir.standby))?.learner,
  ];
  if (learner === undefined || known.includes(learner)) return false;
  using client = await sourceCluster(context).connect();
  return (await listMembers(client)).members.some(({ id }) => id === learner);
}

function inTime<T>(read: Promise<T>): Promise<T> {
  return orAborted(read, AbortSignal.timeout(TIMEOUT_MS));
}
