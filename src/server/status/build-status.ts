import type { RecordedError } from '../../base/errors/error-log.ts';
import type { ModeName } from '../../base/model/configuration.ts';
import type { SourceKind } from '../../base/model/position.ts';
import { COMMIT, VERSION } from '../../base/version.ts';
import type { Phase } from '../../status/phase.ts';
import type { SourceStatus } from '../../status/source-status.ts';
import { NO_THROUGHPUT, type Throughput } from './history.ts';
import type { Status } from './status.ts';

type ServerField =
  | 'version'
  | 'commit'
  | 'overview'
  | 'verdict'
  | 'conditions'
  | 'failover'
  | 'config_error'
  | 'workspace'
  | 'saves'
  | 'mode'
  | 'uptime_seconds'
  | 'throughput'
  | 'last_errors';

/** A mode's part of /status. Until the source is open, that is little more than the phase. */
export type ModeStatus = Pick<Status, 'phase'> &
  Partial<Omit<Status, ServerField | 'promotion' | 'source'> & { source: SourceStatus }>;

/** Builds the body of /status, without its verdict. */
export function buildStatus(
  phase: Phase,
  uptimeSeconds: number,
  lastErrors: readonly RecordedError[],
  modeStatus: ModeStatus | undefined,
  config: { readonly mode: ModeName; readonly source: SourceKind },
  throughput: Throughput = NO_THROUGHPUT,
): Status {
  return {
    version: VERSION,
    commit: COMMIT,
    mode: config.mode,
    ...EMPTY_STATUS,
    ...modeStatus,
    source: { kind: config.source, ...(modeStatus?.source ?? EMPTY_STATUS.source) },
    ...(phase === 'promoted' && withoutLeadership(modeStatus)),
    phase,
    uptime_seconds: uptimeSeconds,
    throughput,
    last_errors: lastErrors,
  };
}

/**
 * A promoted standby has its own leader, so what etcd-syncer last knew of its members and lag is
 * outdated.
 */
function withoutLeadership({ replica, destination }: Partial<ModeStatus> = {}): Partial<Status> {
  if (replica === undefined || destination === undefined) return {};
  return {
    replica: { ...replica, members: [], problems: [], failover_blocker: undefined },
    destination: { ...destination, blocked: false },
    lag: EMPTY_STATUS.lag,
  };
}

/** The fields that /status always has, as they are before the source is open. */
export const EMPTY_STATUS: Omit<Status, ServerField | 'phase' | 'source'> & {
  source: SourceStatus;
} = {
  source: {
    connected: false,
    cluster_id: '0',
    member_id: '0',
    leader: '0',
    term: 0,
    silent_seconds: 0,
    peers: [],
  },
  positions: { received: 0, committed: 0, confirmed: 0, source_revision: 0 },
  lag: { entries: 0, bytes: 0, seconds: 0 },
  destination: {
    cluster_id: undefined,
    endpoint: '',
    revision: 0,
    revision_state: undefined,
    consistent: true,
    blocked: false,
  },
  log_full: false,
  auth_held: [],
};
