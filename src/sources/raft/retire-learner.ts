import { toSyncerError } from '../../base/errors/errors.ts';
import type { Context } from '../../config/context.ts';
import type { End, GivenUp, SourceStream } from '../../mirror/source/stream.ts';
import { removeSeat } from './remove-learner.ts';

const ASK_MS = 5_000;
const LEAVE_MS = 5_000;
/** How long to wait for the entries up to the barrier, which are already in flight. */
const ARRIVE_MS = 2_000;

interface GiveUpOptions {
  readonly clusterId: bigint;
  /** undefined if there is no learner. */
  readonly memberId: bigint | undefined;
  /** The learner's connection to the source; undefined if it has none. */
  readonly heard: HeardSource | undefined;
  readonly end: End;
  readonly signal: AbortSignal;
}

export interface HeardSource extends Pick<SourceStream, 'barrier' | 'writesAfter'> {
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
 * Removes the learner during a promotion. A promotion must not wait for the source, so if the
 * source is unreachable the result tells the operator what remains to be done.
 */
export async function giveUpSeat(context: Context, options: GiveUpOptions): Promise<GivenUp> {
  const { config, logger } = context;
  const { memberId } = options;
  if (memberId === undefined) return { text: 'nothing to remove', missed: undefined };
  const id = memberId.toString(16);
  if (config.sourceEndpoints.length === 0) return await proposeLeaving(id, options);
  try {
    return { text: `${id} was removed`, missed: await removeByClient(context, memberId, options) };
  } catch (error) {
    const { code, message } = toSyncerError(error);
    logger.warn(
      { code, reason: message, member_id: id },
      "could not remove the learner through the source's client API",
    );
    // A source that rejects the request is reachable, and a member needs no user permissions to
    // propose its own removal.
    return code === 'SOURCE_UNREACHABLE'
      ? { text: remains(id), missed: undefined }
      : await proposeLeaving(id, options);
  }
}

/**
 * Returns the number of writes that the source accepted after `end`, or undefined if that is
 * unknown.
 */
async function removeByClient(
  context: Context,
  memberId: bigint,
  options: GiveUpOptions,
): Promise<number | undefined> {
  const { clusterId, end } = options;
  const { revision } = await removeSeat(context, { clusterId, memberId });
  // A revision below `end` means that the source was restored or rebuilt, and no longer knows which
  // writes it accepted.
  return revision < end.revision ? undefined : revision - end.revision;
}

/**
 * Removes the learner through raft. Reads the source's commit index first, because a removed member
 * receives nothing more.
 */
async function proposeLeaving(id: string, { heard, end, signal }: GiveUpOptions): Promise<GivenUp> {
  const barrier = await heard?.barrier(ASK_MS, signal);
  if (heard === undefined || barrier === undefined) return { text: remains(id), missed: undefined };
  await heard.untilReceived(barrier, ARRIVE_MS, signal);
  // A source that does not commit the removal may have become unreachable while still accepting
  // writes.
  if (!(await heard.leave(LEAVE_MS, signal))) return { text: remains(id), missed: undefined };
  const text = `${id} was removed`;
  if (heard.received < barrier) return { text, missed: undefined };
  // Clients are waiting for the promotion, so a failed count is reported as unknown.
  return { text, missed: await heard.writesAfter(end.index).catch(() => undefined) };
}

function remains(id: string): string {
  return `${id} may still be a member of the source: if the source comes back, run \`etcdctl member remove ${id}\` against it`;
}
