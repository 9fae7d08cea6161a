import { toSyncerError } from '../../base/errors/errors.ts';
import type { Context } from '../../config/context.ts';
import type { End, GivenUp, SourceStream } from '../../mirror/source/stream.ts';
import { removeSeat } from './remove-learner.ts';

const ASK_MS = 5_000;
const LEAVE_MS = 5_000;
/** How long to wait for the entries up to the barrier, which are already on their way. */
const ARRIVE_MS = 2_000;

interface GiveUpOptions {
  readonly clusterId: bigint;
  /** undefined = there is no seat. */
  readonly memberId: bigint | undefined;
  /** The source as reached through the seat; undefined = it is not heard at all. */
  readonly heard: HeardSource | undefined;
  readonly end: End;
  readonly signal: AbortSignal;
}

export interface HeardSource extends Pick<SourceStream, 'barrier' | 'writesAfter'> {
  /** The last index that has arrived. */
  readonly received: number;
  /** Waits until `received` reaches `index`; false at the timeout. */
  untilReceived(index: number, timeoutMs: number, signal: AbortSignal): Promise<boolean>;
  /** Asks the source to remove the seat, without its client API; false when it was not seen to do so in time. */
  leave(timeoutMs: number, signal: AbortSignal): Promise<boolean>;
}

/**
 * Gives up our seat if the source can be reached, and otherwise says what is left to do: a promotion must not wait for
 * the source.
 */
export async function giveUpSeat(context: Context, options: GiveUpOptions): Promise<GivenUp> {
  const { config, logger } = context;
  const { memberId } = options;
  if (memberId === undefined) return { text: 'there is none', missed: undefined };
  const id = memberId.toString(16);
  if (config.sourceEndpoints.length === 0) return await proposeLeaving(id, options);
  try {
    return { text: `${id} is given up`, missed: await removeByClient(context, memberId, options) };
  } catch (error) {
    const { code, message } = toSyncerError(error);
    logger.warn(
      { code, reason: message, member_id: id },
      'the client API of the source did not remove the seat',
    );
    // A source that refuses is there, and a member needs no rights of a user to leave.
    return code === 'SOURCE_UNREACHABLE'
      ? { text: remains(id), missed: undefined }
      : await proposeLeaving(id, options);
  }
}

/** Returns how many writes the source has taken after `end`; undefined = not known. Errors: those of removeSeat. */
async function removeByClient(
  context: Context,
  memberId: bigint,
  options: GiveUpOptions,
): Promise<number | undefined> {
  const { clusterId, end } = options;
  const { revision } = await removeSeat(context, { clusterId, memberId });
  // A source with a revision before `end` was restored or set up anew: it no longer knows which writes it had taken.
  return revision < end.revision ? undefined : revision - end.revision;
}

/** Leaves through raft. Asks for the source's commit index first, since a removed member is sent nothing more. */
async function proposeLeaving(id: string, { heard, end, signal }: GiveUpOptions): Promise<GivenUp> {
  const barrier = await heard?.barrier(ASK_MS, signal);
  if (heard === undefined || barrier === undefined) return { text: remains(id), missed: undefined };
  await heard.untilReceived(barrier, ARRIVE_MS, signal);
  // A source that does not let us go may be written to, and be out of our reach by now.
  if (!(await heard.leave(LEAVE_MS, signal))) return { text: remains(id), missed: undefined };
  const text = `${id} is given up`;
  if (heard.received < barrier) return { text, missed: undefined };
  // Clients are waiting for the promotion: if counting fails, the number is reported as unknown.
  return { text, missed: await heard.writesAfter(end.index).catch(() => undefined) };
}

function remains(id: string): string {
  return `${id} may still be a member of the source: remove it there with \`etcdctl member remove ${id}\` if it comes back`;
}
