import type { ArchiveStatus } from '../../history/archive/status.ts';
import type { Verdict } from '../../status/assessment.ts';
import type { Phase } from '../../status/phase.ts';
import type { SourceStatus } from '../../status/source-status.ts';
import type { Status } from './status.ts';

/** The JSON of /status from a service with an archive and no standby. A figure that is unknown is absent. */
export interface ArchiveServiceStatus
  extends Pick<
    Status,
    'name' | 'version' | 'commit' | 'uptime_seconds' | 'history' | 'tasks' | 'dns' | 'last_errors'
  > {
  readonly mode: 'archive';
  /** `replicating` means that the primary's writes are being recorded. */
  readonly phase: Extract<Phase, 'seating' | 'catching-up' | 'replicating' | 'stopped'>;
  readonly verdict: Verdict;
  readonly source: ArchivedSource;
  readonly archive: ArchiveStatus;
}

/** Only a learner has a member ID, a leader, a term and peers. */
export interface ArchivedSource
  extends Partial<Omit<SourceStatus, 'cluster_id' | 'silent_seconds'>> {
  readonly kind: 'raft' | 'watch';
  readonly connected: boolean;
  readonly cluster_id?: string | undefined;
  readonly silent_seconds?: number | undefined;
  /** With --source=raft: the last committed entry that has arrived. */
  readonly index?: number | undefined;
  /** With --source=watch: the last revision that has arrived. */
  readonly revision?: number | undefined;
}
