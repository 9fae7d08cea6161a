import { toSyncerError } from '../../../base/errors/errors.ts';
import { orAborted } from '../../../base/util/or-aborted.ts';
import type { Context } from '../../../config/context.ts';
import { removeLearner } from '../../../learner/membership/remove-learner.ts';
import type { ReplicationEnd, RetireResult, SourceStream } from '../../source-api/stream.ts';

const BARRIER_TIMEOUT_MS = 5_000;
const LEAVE_TIMEOUT_MS = 5_000;
/**
 * How long to wait for the entries up to the barrier (the source's commit index, read with
 * ReadIndex), which are already in flight.
 */
const RECEIVE_TIMEOUT_MS = 2_000;

interface RetireOptions {
  readonly clusterId: bigint;
  /** undefined if there is no learner. */
  readonly memberId: bigint | undefined;
  /** The learner's connection to the source; undefined if it has none. */
  readonly connection: LearnerConnection | undefined;
  readonly end: ReplicationEnd;
  readonly signal: AbortSignal;
}

export interface LearnerConnection extends Pick<SourceStream, 'barrier' | 'writesAfter'> {
  /** The last index received. */
  readonly received: number;
  /** Waits until `received` reaches `index`. Returns false on timeout. */
  untilReceived(index: number, timeoutMs: number, signal: AbortSignal): Promise<boolean>;
  /**
   * Proposes the learner's removal through raft rather than the client API. Returns false if the
   * removal was not observed in time.
   */
  leave(timeoutMs: number, signal: AbortSignal): Promise<boolean>;
}

/**
 * Removes the learner from the source when the destination is promoted, and counts in `missed` the
 * writes that the source accepted after replication ended. A promotion must not wait for the
 * source, so if the source is unreachable the result tells the operator what remains to be done.
 */
export async function retireLearner(
  context: Context,
  options: RetireOptions,
): Promise<RetireResult> {
  const { config, logger } = context;
  const { memberId, signal } = options;
  if (memberId === undefined) return { text: 'nothing to remove', missed: undefined };
  const id = memberId.toString(16);
  if (config.sourceEndpoints.length === 0) return await removeByProposal(id, options);
  try {
    const missed = await orAborted(removeByClient(context, memberId, options), signal);
    return { text: `${id} was removed`, missed };
  } catch (error) {
    // The request continues in the background.
    if (signal.aborted) return { text: manualRemovalAdvice(id), missed: undefined };
    const { code, message } = toSyncerError(error);
    // Expected in a failover. The promotion's report says what is left to do.
    logger.info(
      { code, reason: message, member_id: id },
      "could not remove the learner through the old primary's client API",
    );
    // A source that rejects the request is reachable, and a member needs no user permissions to
    // propose its own removal.
    return code === 'SOURCE_UNREACHABLE'
      ? { text: manualRemovalAdvice(id), missed: undefined }
      : await removeByProposal(id, options);
  }
}

/**
 * Returns the number of writes that the source accepted after `end`, or undefined if that is
 * unknown.
 */
async function removeByClient(
  context: Context,
  memberId: bigint,
  options: RetireOptions,
): Promise<number | undefined> {
  const { clusterId, end } = options;
  const { revision } = await removeLearner(context, { clusterId, memberId });
  // A revision below `end` means that the source was restored or rebuilt, and no longer knows which
  // writes it accepted.
  return revision < end.revision ? undefined : revision - end.revision;
}

/**
 * Removes the learner through raft. Reads the source's commit index first, because a removed member
 * receives nothing more.
 */
async function removeByProposal(
  id: string,
  { connection, end, signal }: RetireOptions,
): Promise<RetireResult> {
  const barrier = await connection?.barrier(BARRIER_TIMEOUT_MS, signal);
  if (connection === undefined || barrier === undefined)
    return { text: manualRemovalAdvice(id), missed: undefined };
  await connection.untilReceived(barrier, RECEIVE_TIMEOUT_MS, signal);
  // If the removal does not commit, the connection may have broken while the source still accepts
  // writes, so their number is unknown.
  if (!(await connection.leave(LEAVE_TIMEOUT_MS, signal)))
    return { text: manualRemovalAdvice(id), missed: undefined };
  const text = `${id} was removed`;
  if (connection.received < barrier) return { text, missed: undefined };
  // Clients are waiting for the promotion, so a failed count is reported as unknown.
  return { text, missed: await connection.writesAfter(end.index).catch(() => undefined) };
}

function manualRemovalAdvice(id: string): string {
  return `${id} may still be a member of the old primary: if that comes back and still lists it, run \`etcdctl member remove ${id}\` against it`;
}
