import { SyncerError } from '../../base/errors/errors.ts';
import type { RehearsalCheckpoint } from '../../checkpoint/types.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { faultIn } from '../guards/destination-health.ts';
import { findRehearsal, type PromotedStandby, readEvidence, refusalOf } from './evidence.ts';
import { findSpaceBlocker } from './make-room.ts';

/** What the test has left of the standby. */
export interface Damage {
  /** Why the rehearsal cannot be ended until the operator acts. */
  readonly blocker: SyncerError | undefined;
  /** True if it has a NOSPACE alarm. */
  readonly isFull: boolean;
}

export type InspectedRehearsal = Damage & { readonly checkpoint: RehearsalCheckpoint };

/**
 * Decides whether a rehearsal can be ended, for the undo, the failover, their dry runs and /status.
 * Changes nothing. Rejects if the standby is down or refuses the login.
 */
export async function inspectDamage(standby: PromotedStandby): Promise<Damage> {
  const { client, confirmedId } = standby;
  if ((await unlessDenied(client.requireRoot().then(() => true))) !== true) {
    const text = 'ending a rehearsal needs the root role for --dest-user: grant it at the standby';
    return { blocker: new SyncerError('DEST_PERMISSION', text), isFull: false };
  }
  const [found, status] = await Promise.all([readEvidence(standby), client.status()]);
  const fault = faultIn(status);
  const isFull = fault?.code === 'DEST_NOSPACE';
  const refusal = found && refusalOf(found, confirmedId);
  return { blocker: refusal ?? (isFull ? await findSpaceBlocker(standby, status) : fault), isFull };
}

/** Like `inspectDamage`; undefined unless the standby is in a rehearsal of this source. */
export async function inspectRehearsal(
  standby: Omit<PromotedStandby, 'checkpoint'>,
  sourceId: bigint,
): Promise<InspectedRehearsal | undefined> {
  const checkpoint = await findRehearsal(standby.context, standby.client, sourceId);
  return checkpoint && { checkpoint, ...(await inspectDamage({ ...standby, checkpoint })) };
}
