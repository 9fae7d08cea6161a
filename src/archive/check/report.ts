import { formatBytes, formatCount, formatCountOf, formatTime } from '../../base/util/units.ts';
import type { ArchiveProblem, Period } from '../../history/archive/status.ts';
import { type CheckedObjects, describeHidden } from '../../history/archive/upkeep/check-objects.ts';
import type { Comparison } from '../proof/compare.ts';

/** `archive` in the output of `check --json`. It names no key of the cluster, so it is safe to keep for audits. */
export interface ArchiveReport extends Readonly<Evidence> {
  readonly result: ArchiveResult;
  readonly url: string;
  readonly etcd_syncer_version: string;
  readonly started_at: string;
  readonly seconds: number;
  /** Empty if the result is `equal`. */
  readonly problems: readonly Problem[];
}

export type ArchiveResult = 'equal' | 'different' | 'unknown';

/** Each part is absent if a problem has kept the check from collecting it. */
export interface Evidence {
  cluster_id?: string;
  periods?: readonly Period[];
  newest_slice?: { readonly number: number; readonly id: string; readonly time: string };
  /** The primary's, when the check began. */
  primary_revision?: number;
  restored?: {
    readonly from: 'archive' | 'local-history';
    readonly timeline: number;
    readonly revision: number;
    readonly keys: number;
    readonly bytes: number;
    /** The fingerprints of the keys that decrypted it. */
    readonly decrypted_with: readonly string[];
  };
  comparison?: Comparison;
  objects?: Omit<CheckedObjects, 'damaged' | 'newestStoredMs'>;
}

/** The result to which each kind of problem leads. */
const RESULTS = {
  damaged: 'different',
  differs: 'different',
  'other-cluster': 'unknown',
  stale: 'unknown',
  'not-confirmed': 'unknown',
} as const satisfies Record<string, ArchiveResult>;

export type ProblemKind = keyof typeof RESULTS;

export interface Problem extends ArchiveProblem {
  readonly kind: ProblemKind;
}

export function resultAfter(problems: readonly Problem[]): ArchiveResult {
  return worstOf(problems.map(({ kind }) => RESULTS[kind]));
}

export function worstOf(results: readonly ArchiveResult[]): ArchiveResult {
  return (['different', 'unknown'] as const).find(each => results.includes(each)) ?? 'equal';
}

const CONCLUSIONS: Readonly<Record<ArchiveResult, string>> = {
  equal: 'The archive has passed the check.',
  different: 'The archive has FAILED the check:',
  unknown: 'The archive is NOT CONFIRMED:',
};

export function describeReport(report: ArchiveReport): string[] {
  const { url, cluster_id, newest_slice, restored, comparison, objects, problems } = report;
  const isLocal = restored?.from === 'local-history';
  return [
    newest_slice
      ? `Archive ${url}: cluster ${cluster_id}, up to ${formatTime(newest_slice.time)}.`
      : `Archive ${url}.`,
    restored &&
      `Restored revision ${restored.revision} from ${isLocal ? 'the local history' : 'the store'}: ${formatCountOf(restored.keys, 'key')}, ${formatBytes(restored.bytes)}.`,
    comparison?.result === 'equal' && describeEqual(comparison),
    objects &&
      `Read ${formatCount(objects.slices_read)} of ${formatCountOf(objects.slices_listed, 'slice')} and ${formatCount(objects.bases_read)} of ${formatCountOf(objects.bases_listed, 'base')}, and listed the rest.`,
    objects && objects.hidden > 0 && `Warning: ${describeHidden(objects)}.`,
    isLocal && 'Nothing was decrypted. To test the key too, add --archive-identity=FILE.',
    CONCLUSIONS[report.result],
    ...problems.map(({ code, text }) => `  ${code}: ${text}`),
  ].filter(line => typeof line === 'string');
}

function describeEqual(comparison: Comparison): string {
  const { compared_keys: compared, skipped_keys: skipped } = comparison;
  const extras = (['leases', 'users', 'hash'] as const).filter(
    name => comparison[name] === 'equal',
  );
  const equal = [formatCountOf(compared, 'key'), ...extras].join(', ');
  const compacted =
    skipped > 0 ? ` Skipped ${formatCountOf(skipped, 'key')} because of a compaction.` : '';
  return `Equal to the primary at that revision: ${equal}.${compacted}`;
}
