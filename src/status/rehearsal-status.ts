import type { InheritedLeasesStatus } from '../client-apps/inherited-leases/status.ts';
import type { ErrorCode } from '../base/errors/error-codes.ts';
import type { Configuration } from '../base/model/configuration.ts';
import { formatCountOf, formatSeconds, formatTime } from '../base/util/units.ts';
import type { SavedData } from './switchover-status.ts';

/** The rehearsal that is in progress, or else the last one. */
export interface RehearsalStatus {
  /** ISO 8601. */
  readonly started_at: string;
  /** How long clients would have waited. Absent if the start was interrupted, or its record lost. */
  readonly failover_seconds?: number | undefined;
  /** Absent while it is in progress. */
  readonly ended_at?: string | undefined;
  /** While it is in progress: the leases that the standby has from the source. */
  readonly leases?: InheritedLeasesStatus | undefined;
  /** Replica mode: true while this instance has no snapshot of the source to fail over from. */
  readonly lacks_base?: boolean | undefined;
  /** What the operator has to repair before `rehearse --end` can work, with the remedy. */
  readonly undo_blocker?: string | undefined;
  /** Replica mode: which members would refuse writes after a failover, with the remedy. */
  readonly failover_warning?: string | undefined;
}

const UNDO_STEPS = {
  adopting: 'adding the virtual members',
  fencing: "stopping the standby's writes",
  saving: "saving the standby's data",
  seeding: "sending the standby the primary's data",
  'cleaning-up': "removing what the standby's clients have added",
  'replacing-record': 'making the destination a standby again',
  'rolling-back': 'making the standby writable again',
  completed: 'completed',
  'rolled-back': 'rolled back',
} as const;

/** The unfinished `promote --undo`, or else this process's last one. */
export interface UndoStatus {
  readonly step: keyof typeof UNDO_STEPS;
  /** ISO 8601. */
  readonly started_at: string;
  readonly waiting_for?: string | undefined;
  /** True if `error` has ended it, or the instance that ran it is lost, so that the command has to be repeated. */
  readonly interrupted?: boolean | undefined;
  readonly error?: { readonly code: ErrorCode; readonly message: string } | undefined;
  readonly saved?:
    | Pick<SavedData, 'folder' | 'common_revision' | 'revision' | 'changes' | 'compacted_revision'>
    | undefined;
  /** Why a rehearsal's writes were discarded without a copy. */
  readonly unsaved?: string | undefined;
  /** What the operator has to do afterwards. */
  readonly warning?: string | undefined;
}

export function describeUndoStep({
  step,
  waiting_for,
}: Pick<UndoStatus, 'step' | 'waiting_for'>): string {
  return `${UNDO_STEPS[step]}${waiting_for ? `; waiting for ${waiting_for}` : ''}`;
}

export function isRehearsalOpen({
  rehearsal,
}: {
  readonly rehearsal?: RehearsalStatus | undefined;
}): boolean {
  return rehearsal !== undefined && rehearsal.ended_at === undefined;
}

export function describeRehearsal(rehearsal: RehearsalStatus): string {
  const { started_at, failover_seconds: seconds, ended_at } = rehearsal;
  const result =
    seconds === undefined
      ? 'not timed, because its start was interrupted or its record was lost'
      : `making the standby writable took ${formatSeconds(seconds)}`;
  const { kept, lost } = rehearsal.leases ?? {};
  const leases = kept ? `; keeping ${formatCountOf(kept, 'lease')} of the primary alive` : '';
  const loss = lost
    ? `; the standby has lost ${formatCountOf(lost, 'lease')} of the primary until the undo`
    : '';
  return `${ended_at === undefined ? 'in progress since' : 'last at'} ${formatTime(started_at)}; ${result}${leases}${loss}`;
}

/** Says what a real failover would have of the source's writes during a rehearsal. */
export function rehearsalProtection(configuration: Configuration): string {
  if (configuration === 'zookeeper')
    return "the primary's changes wait in memory only, up to 64 MiB: a disaster loses those beyond that, and all if etcd-syncer restarts";
  if (configuration === 'watch')
    return "the primary's keys wait on this host's disk, but its changes to users and roles are not protected meanwhile";
  return "the primary's writes wait on etcd-syncer's disk, so a real failover has them";
}
