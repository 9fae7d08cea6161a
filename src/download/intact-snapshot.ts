import { rm } from 'node:fs/promises';
import type { ErrorCode } from '../base/errors/error-codes.ts';
import { SyncerError } from '../base/errors/errors.ts';
import { orAborted } from '../base/util/or-aborted.ts';
import { required } from '../base/util/required.ts';
import { type SaveOptions, saveSnapshot } from './save-snapshot.ts';
import { nameSender, Senders } from './senders.ts';
import { type VerifiedSnapshot, verifyAndSync } from './verified-snapshot.ts';

const DAMAGE: readonly ErrorCode[] = ['SNAPSHOT_DAMAGED', 'SNAPSHOT_NOT_BBOLT', 'SNAPSHOT_HASH'];

/** A verified snapshot whose contents are on the disk. */
export interface Download extends VerifiedSnapshot {
  /** The member that has sent it. */
  readonly memberId: bigint;
}

export interface IntactOptions extends SaveOptions {
  /** A member that is already known to send damaged snapshots. */
  readonly damaged?: bigint | undefined;
  /** True to start with the most advanced member, in place of the client's. */
  readonly prefersAdvanced?: boolean;
}

/** A member's snapshot has failed verification. */
export class SenderDamaged extends SyncerError {
  readonly memberId: bigint;

  /** @param name as in "member a (1c9a)" */
  constructor(memberId: bigint, name: string, cause: SyncerError) {
    // The file is a temporary one, so its path would only mislead.
    const reason = cause.message.replace(`${cause.details.file}: `, '');
    const text = `${name} sent a damaged snapshot (${reason})`;
    super('SNAPSHOT_SENDER_DAMAGED', text, { member: memberId.toString(16) }, { cause });
    this.memberId = memberId;
  }
}

export function isDamage(error: unknown): error is SyncerError {
  return error instanceof SyncerError && DAMAGE.includes(error.code);
}

/**
 * Downloads and verifies a snapshot. If it is damaged, reports the member, and tries the other
 * members of its cluster. Throws like `save`, and SNAPSHOT_DAMAGED if no member is left.
 */
export async function saveIntactSnapshot(
  options: IntactOptions,
  save = saveSnapshot,
): Promise<Download> {
  const { client, damaged, prefersAdvanced, policy, signal } = options;
  using senders = new Senders(client, policy.logger);
  const next = () => orAborted(senders.next(), signal);
  const failures: string[] = [];
  let sender: SaveOptions['client'] | undefined = client;
  if (damaged !== undefined) {
    senders.exclude(damaged);
    sender = await next();
  } else if (prefersAdvanced) sender = (await next()) ?? client;
  for (; sender !== undefined; sender = await next()) {
    try {
      return await saveVerifiedSnapshot({ ...options, client: sender }, save);
    } catch (error) {
      if (!(error instanceof SenderDamaged)) throw error;
      senders.exclude(error.memberId);
      failures.push(error.message);
    }
  }
  const text = [...failures, 'no other member can be reached'].join(', and ');
  throw new SyncerError('SNAPSHOT_DAMAGED', text);
}

/**
 * Like `saveIntactSnapshot`, for a caller that goes through the members itself. Reports and throws
 * SNAPSHOT_SENDER_DAMAGED.
 */
export async function saveVerifiedSnapshot(
  options: SaveOptions,
  save = saveSnapshot,
): Promise<Download> {
  const { client, policy, signal } = options;
  let sender: bigint | undefined;
  const file = await save({ ...options, onMember: id => (sender = id) });
  const memberId = required(sender, "the snapshot's sender");
  try {
    return { ...(await verifyAndSync(file, policy.logger)), memberId };
  } catch (cause) {
    await rm(file, { force: true });
    if (!isDamage(cause)) throw cause;
    const name = await orAborted(nameSender(client, memberId), signal);
    const error = new SenderDamaged(memberId, name, cause);
    policy.errors?.record(error);
    policy.logger.warn({ code: error.code }, error.message);
    throw error;
  }
}
