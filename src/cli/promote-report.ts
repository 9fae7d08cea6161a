import { printable } from '../base/util/printable.ts';
import { formatEntries } from '../base/util/units.ts';
import type { PromotionStatus, Remark } from '../server/promotion/types.ts';

type Row = readonly [name: string, value: string | undefined];

const ENDED =
  'replication into the destination has ended; "The way back" in docs/cut-over.md says how it begins again';

/**
 * Returns the status that the command reports; `asked` is the status at the time of the request. A command repeated after
 * its own success succeeds again, but a dry run reports that nothing is left to cut over to.
 */
export function answerOf(
  status: PromotionStatus,
  asked: Partial<PromotionStatus>,
  isDryRun: boolean,
): PromotionStatus {
  // A dry run that sees a real promotion complete has met that of an earlier process.
  const isOfOther = isDryRun && status.dry_run === false && status.complete !== undefined;
  if (status.promoted_before !== true && asked.complete === undefined && !isOfOther) return status;
  const before = { ...status, promoted_before: true };
  if (!isDryRun) return before;
  return { ...before, ready: false, hindrances: [{ code: 'DEST_PROMOTED', text: ENDED }] };
}

/**
 * A promotion, or the verdict of a dry run, for people.
 *
 * @param url the etcd-syncer that was asked; undefined = this process promoted, since none replicates
 */
export function promotionText(status: PromotionStatus, url?: string): string {
  const { hindrances, warnings, error } = status;
  // A revision of 0 means that it is not known.
  const revision = status.revision === 0 ? '' : ` (source revision ${status.revision})`;
  const hasRevisions = status.revision > 0 && status.destination_revision > 0;
  const positions: readonly Row[] = [
    ['source', `cluster ${status.cluster_id}, ${sourceText(status)}`],
    ['destination', status.destination],
    ['received', String(status.received)],
    ['committed', `${status.committed}, known from the source`],
    ['confirmed', `${status.confirmed}, at the destination${revision}`],
    [
      'not applied',
      status.unapplied === 0 ? 'nothing' : `${formatEntries(status.unapplied)} not known committed`,
    ],
    [
      'revisions',
      hasRevisions
        ? `the source gave out up to ${status.highest_revision}, the destination is at ${status.destination_revision}`
        : undefined,
    ],
    ['seat', status.seat],
    ['leases', status.leases && leasesText(status.leases)],
  ];
  // A promotion that ended before it reached the source or the standby has no positions.
  const all: readonly Row[] = [['asked', url], ...(status.cluster_id === '0' ? [] : positions)];
  const rows = all.flatMap(([name, value]) => (value === undefined ? [] : [{ name, value }]));
  const width = Math.max(...rows.map(({ name }) => name.length));
  return [
    headline(status, url === undefined),
    ...rows.map(({ name, value }) => `  ${name.padEnd(width)}  ${value}`),
    ...hindrances.map(remark => `  because: ${remarkText(remark)}`),
    ...warnings.map(remark => `  note: ${remarkText(remark)}`),
    // A refusal is already explained by its hindrance.
    ...(error === undefined || hindrances.some(({ code }) => code === error.code)
      ? []
      : [`  ${error.code}: ${error.message}`]),
    '',
  ]
    .map(printable)
    .join('\n');
}

/** The headline and warnings of a promotion whose leases are still being settled. */
export function interimText(status: PromotionStatus): string {
  const notes = status.warnings.map(remark => `  note: ${remarkText(remark)}`);
  return [headline(status, false), ...notes].map(printable).join('\n');
}

function headline(status: PromotionStatus, isAlone: boolean): string {
  const { dry_run, ready, promoted_at, complete, promoted_before, seconds, step, error } = status;
  if (promoted_at !== undefined && complete === undefined) {
    const next = dry_run ? ': run the same command without --dry-run' : '';
    return `Promoted at ${promoted_at}; clients may not come yet${next}.`;
  }
  const rest = step === 'done' ? '' : ` (${step})`;
  if (promoted_at !== undefined && promoted_before === true) {
    const loss =
      complete === true
        ? ''
        : ' Writes that the source acknowledged last before it may be missing.';
    return `The destination was promoted before, at ${promoted_at}: nothing has been replicated since then.${loss}${rest}`;
  }
  if (promoted_at !== undefined) {
    const loss =
      complete === true
        ? 'nothing is lost'
        : 'writes that the source acknowledged last may be missing';
    const time = seconds === undefined ? '' : `; clients could come after ${seconds.toFixed(1)} s`;
    return `Promoted at ${promoted_at}: ${loss}${time}.${rest}`;
  }
  if (error?.code === 'INTERRUPTED') return 'Perhaps promoted.';
  if (!ready || error !== undefined) {
    if (dry_run) return 'not ready';
    return isAlone
      ? 'Not promoted. Nothing replicates now: start the service again.'
      : 'Not promoted; replication goes on.';
  }
  return dry_run ? 'ready' : 'Promoting.';
}

function sourceText(status: PromotionStatus): string {
  const { source_answers, source_silent_seconds } = status;
  const silence =
    source_silent_seconds === undefined
      ? ''
      : `, last heard of ${source_silent_seconds.toFixed(1)} s ago`;
  return `${source_answers ? 'answers' : 'does not say where it stands'}${silence}`;
}

function leasesText(counts: NonNullable<PromotionStatus['leases']>): string {
  const { watched, alive, revoked, gone, unknown } = counts;
  const rest = unknown === 0 ? '' : `, ${unknown} left to run out`;
  return `of ${watched} with a raised TTL: ${alive} refreshed, ${revoked} revoked, ${gone} gone${rest}`;
}

function remarkText({ code, text }: Remark): string {
  return code === undefined ? text : `${code}: ${text}`;
}
