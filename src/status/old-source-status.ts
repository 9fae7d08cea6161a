import { formatCountOf, formatTime } from '../base/util/units.ts';

export const LIFT_WRITE_FENCE = '`etcdctl --endpoints=SOURCE alarm disarm`';

/** Each completes the sentence "The old primary ...". */
export const OLD_SOURCE_STATES = {
  unreachable: 'is not responding',
  fenced: 'refuses writes',
  writable: 'accepts writes',
  standby: 'has become a standby',
  replaced: 'has been replaced by another cluster',
  unknown: 'cannot be checked',
} as const;

/** Both ends are included. */
export interface RevisionRange {
  readonly from: number;
  readonly to: number;
}

/** Whether etcd-syncer has stopped the old source's writes. `reason` is a clause. */
export type WriteFenceStatus =
  { readonly state: 'raised' } | { readonly state: 'withheld'; readonly reason: string };

/** What is known of the source after a promotion. */
export interface OldSourceStatus {
  readonly state: keyof typeof OLD_SOURCE_STATES;
  readonly reason?: string | undefined;
  /** Its current revision, if that can be read. */
  readonly revision?: number | undefined;
  /** The revision to which the promotion raised the new primary, once the old one has passed it. */
  readonly passed_revision?: number | undefined;
  /** When a client's write to a replicated key was last noticed (ISO 8601). Expiry does not count. */
  readonly last_client_write_at?: string | undefined;
  /** The same for the promoted cluster, within five seconds. Deletions do not count. */
  readonly promoted_last_client_write_at?: string | undefined;
  /** For each of the two: when a later write was found, made while etcd-syncer was not watching. */
  readonly undated_write_before?: string | undefined;
  readonly promoted_undated_write_before?: string | undefined;
  /** Absent if the pair covers only a part of the cluster, or there are no writes to stop. */
  readonly write_fence?: WriteFenceStatus | undefined;
  /** The age of `state`. */
  readonly seconds?: number | undefined;
  /** Absent until the old source has responded, and with ZooKeeper. */
  readonly saved?: SavedChanges | undefined;
  /**
   * After a failover without a compaction: whether watchers have been sent the keys that those changes
   * name. It is `incomplete` if one is absent at the new primary, or could not be rewritten.
   */
  readonly watchers?: 'correcting' | 'corrected' | 'incomplete' | undefined;
  /** Why changes are not being saved. */
  readonly save_error?: string | undefined;
  /** The ID of etcd-syncer's learner, if the old source has refused to remove it. */
  readonly stale_learner?: string | undefined;
}

export interface SavedChanges {
  /** On this instance's host. */
  readonly file: string;
  /** The file covers the revisions after this one. It is 0 if the promotion did not store it. */
  readonly common_revision: number;
  readonly revision: number;
  readonly changes: number;
  /** How many of the changes are deletions that the end of a lease has caused. */
  readonly expired: number;
  /** The revisions whose changes may be missing. */
  readonly gaps: readonly RevisionRange[];
}

/** As in the alert EtcdSyncerOldSourceWritten. */
export const RECENT_WRITE_MS = 300_000;
const GAPS_SHOWN = 3;

interface OldSourceProblem {
  readonly state: 'warning' | 'bad';
  /** A clause, without a capital or a full stop. */
  readonly text: string;
  readonly code: 'OLD_SOURCE_WRITABLE' | 'OLD_SOURCE_UNSAVED';
}

/** Returns undefined unless the old source needs the operator's attention. */
export function findOldSourceProblem(
  { state, last_client_write_at: writtenAt, saved, save_error }: OldSourceStatus,
  nowMs: number,
): OldSourceProblem | undefined {
  if (state === 'writable') {
    const code = 'OLD_SOURCE_WRITABLE';
    const gap = saved?.gaps.length ? ', and has had changes that could not be saved' : '';
    return writtenAt !== undefined && nowMs - Date.parse(writtenAt) < RECENT_WRITE_MS
      ? { state: 'bad', text: 'clients are writing to the old primary', code }
      : {
          state: 'warning',
          text: `the old primary accepts writes${gap}`,
          code,
        };
  }
  if (state === 'unreachable' || state === 'replaced') {
    const risk =
      state === 'replaced'
        ? ', and that one may be taking writes'
        : ': if it is only cut off, it still accepts writes';
    const text = `the old primary ${OLD_SOURCE_STATES[state]}${risk}`;
    return { state: 'warning', text, code: 'OLD_SOURCE_WRITABLE' };
  }
  if (state !== 'unknown' && save_error === undefined) return undefined;
  const text = "the old primary's writes are not being saved";
  return { state: 'warning', text, code: 'OLD_SOURCE_UNSAVED' };
}

/** True if clients may have written to the old source without being noticed. */
export function mayHideWrites({ state, saved, save_error }: OldSourceStatus): boolean {
  const isUnreadable = state === 'unknown' || state === 'replaced' || save_error !== undefined;
  return isUnreadable || (saved?.gaps.length ?? 0) > 0;
}

/** Completes the sentence "The old primary ...". */
export function describeOldSource(status: OldSourceStatus): string {
  const { state, reason } = status;
  const summary = `${OLD_SOURCE_STATES[state]}${reason === undefined ? '' : ` (${reason})`}`;
  return [summary, ...notesOnOldSource(status)].join('; ');
}

/** What is known besides its state, as clauses. */
export function notesOnOldSource(status: OldSourceStatus): string[] {
  const { last_client_write_at, saved, save_error, stale_learner, passed_revision } = status;
  const { write_fence: fence } = status;
  return [
    fence?.state === 'raised' && `to allow its writes again, run ${LIFT_WRITE_FENCE}`,
    fence?.state === 'withheld' && `etcd-syncer has not stopped its writes (${fence.reason})`,
    passed_revision &&
      `it has passed ${passed_revision}, the new primary's first revision, so restart the clients that have used it since: their watches may miss writes`,
    last_client_write_at && `a client's write was last seen at ${formatTime(last_client_write_at)}`,
    saved && describeSaved(saved),
    save_error === undefined && describeUnread(status),
    saved && describeGaps(saved.gaps),
    status.watchers === 'incomplete' &&
      'not all of those changes could be corrected for watchers, so restart any that may have seen them',
    save_error && `not saving: ${save_error}`,
    stale_learner &&
      `if it still lists the learner, run \`etcdctl member remove ${stale_learner}\` there`,
  ].flatMap(note => note || []);
}

function describeSaved({ file, common_revision, changes, expired }: SavedChanges): string {
  const since =
    common_revision === 0
      ? '(replicated ones too, since this instance does not know the last common revision)'
      : `after revision ${common_revision}`;
  const count = `${formatCountOf(changes, 'change')} ${since} saved`;
  if (changes === 0) return count;
  return `${count} in ${file}${expired === 0 ? '' : `, including ${expired} by lease expiry`}`;
}

/** A watch takes a few seconds to confirm that a prefix has no changes. */
function describeUnread({ revision = 0, saved }: OldSourceStatus): string | undefined {
  if (saved === undefined || saved.revision >= revision) return undefined;
  return `still reading revisions ${saved.revision + 1} to ${revision}`;
}

function describeGaps(gaps: readonly RevisionRange[]): string | undefined {
  if (gaps.length === 0) return undefined;
  const shown = gaps.slice(0, GAPS_SHOWN).map(({ from, to }) => `${from} to ${to}`);
  return `revisions ${shown.join(', ')}${gaps.length > GAPS_SHOWN ? ' and others' : ''} could not be saved`;
}
