import { SyncerError } from '../base/errors/errors.ts';
import type { PromotionRequest } from '../server/promotion/types.ts';
import type { HaStatus } from '../server/status/fields/ha-status.ts';
import type { Role } from './role.ts';

export interface AdmissionFacts {
  /** `open` once the source is connected, and `writing` once the checkpoint is claimed too. */
  readonly pipeline: 'none' | 'open' | 'writing';
  readonly ha: Pick<HaStatus, 'writer' | 'halted'> | undefined;
}

type AdmissionRequest = Pick<PromotionRequest, 'acceptLoss' | 'rehearsal'> & {
  readonly dryRun?: boolean;
};

/** Only a failover may discard a rehearsal's writes without `promote --undo`. */
export function refuseDuringRehearsal({
  acceptLoss,
  rehearsal,
}: AdmissionRequest): SyncerError | undefined {
  if (acceptLoss && !rehearsal) return undefined;
  const text =
    'a rehearsal is in progress: end it with `etcd-syncer promote --undo`, or fail over with --accept-loss';
  return new SyncerError('PROMOTE_UNDER_WAY', text);
}

/** Returns whether a promotion runs at once or waits for the role to change, or why it is refused. */
export function admit(
  role: Role,
  request: AdmissionRequest,
  { pipeline, ha }: AdmissionFacts,
): 'run' | 'wait' | SyncerError {
  const { acceptLoss, dryRun, rehearsal } = request;
  // While the election is halted no instance is active, so any of them may fail over.
  const isPassive = role.name === 'passive' || (role.name === 'halted' && !acceptLoss);
  if (isPassive || (role.name === 'starting' && ha?.writer !== undefined))
    return new SyncerError('PROMOTE_STANDBY', `this instance is passive; ${describeActive(ha)}`);
  if (pipeline === 'writing') return 'run';
  if (role.name === 'rehearsing')
    return refuseDuringRehearsal(request) ?? (dryRun ? 'run' : 'wait');
  if (rehearsal)
    return new SyncerError(
      'PROMOTE_INCONSISTENT',
      'a rehearsal needs running replication: see `etcd-syncer status`',
    );
  if (acceptLoss) return 'wait';
  // If the source is connected, the destination is what is missing, and --accept-loss would not help.
  return pipeline === 'open'
    ? new SyncerError(
        'DEST_UNREACHABLE',
        'the destination has not accepted a write from this process yet',
      )
    : new SyncerError(
        'PROMOTE_SOURCE_SILENT',
        'not connected to the source yet; if it is down for good, use --accept-loss',
      );
}

function describeActive({ writer, halted }: AdmissionFacts['ha'] = {}): string {
  if (writer !== undefined) return `the active instance is ${writer.name} at ${writer.url}`;
  return halted === undefined
    ? 'no instance is active'
    : `no instance is active, because the source's history has diverged (${halted}): --accept-loss promotes the destination as it is`;
}
