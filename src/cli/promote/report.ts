import { isAboutDestination, isErrorCode } from '../../base/errors/error-codes.ts';
import { countEntriesBetween } from '../../base/model/position.ts';
import { printable } from '../../base/util/printable.ts';
import { formatCount, formatEntries } from '../../base/util/units.ts';
import { describeGrace, leaseRows } from '../../client-apps/inherited-leases/report.ts';
import { clientsToStop } from '../../clusters/primary/closed.ts';
import { describeCopier } from '../../promotion/copier-status.ts';
import type { PromotionIssue } from '../../promotion/issues.ts';
import { IF_KUBERNETES, isAboutClosedRecord } from '../../promotion/issues.ts';
import { isPromotionComplete, outcomeOf } from '../../promotion/outcome.ts';
import type { RestartKind } from '../../promotion/restarts.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import { type PromotionStatus, withIgnoredOptions } from '../../promotion/types.ts';
import { identifyCluster, nameOfSide } from '../terminal/cluster-names.ts';
import { detail, item, type Line, printableLines } from '../terminal/print.ts';
import { formatRestarts } from '../terminal/restart-lines.ts';
import { isVerbose } from '../terminal/verbose.ts';

/*
 * Formats the result of `promote`, which ends replication and opens the destination to clients.
 *
 * Some field names of the status are fixed by the JSON API. `hindrances` are the blockers, and
 * `seat` describes the learner. `complete` is unset until clients can switch, and then says whether
 * the destination has every write that the source acknowledged.
 */

type Row = readonly [name: string, value: string | undefined];

const REPLICATION_ENDED = 'replication has ended, so there is nothing left to promote';
const AFTER_PROMOTION =
  'Keep clients away from the old primary. To get a standby again, see docs/4-recover/failback.md.';
export const AFTER_MIGRATION =
  'Keep clients away from ZooKeeper. To set up a standby for the new primary, see docs/2-set-up/standby.md.';
const END_REHEARSAL = 'End the rehearsal with `etcd-syncer rehearse --end`.';
export const REPEAT_FOR_REAL =
  'This was a dry run. To go ahead, repeat the command without --dry-run.';
export const RESOLVE_BLOCKERS = 'Resolve what is listed above, and repeat the command.';

/**
 * Returns the status to report, flagged if the destination had been promoted before this command.
 * `initial` is the status at the time of the request. Repeating a successful command succeeds
 * again, but a dry run reports DEST_PROMOTED, because there is nothing left to promote.
 */
export function statusToReport(
  found: PromotionStatus,
  initial: Partial<PromotionStatus>,
  request: PromotionRequest,
): PromotionStatus {
  const isDryRun = request.dryRun;
  const status = withIgnoredOptions(found, request);
  // A dry run promotes nothing. So if its status describes a finished real promotion, an earlier
  // process started that promotion.
  const isEarlierPromotion = isDryRun && status.dry_run === false && isPromotionComplete(status);
  if (status.promoted_before !== true && !isPromotionComplete(initial) && !isEarlierPromotion)
    return status;
  const promotedBefore = { ...status, promoted_before: true };
  if (!isDryRun) return promotedBefore;
  return {
    ...promotedBefore,
    ready: false,
    hindrances: [{ code: 'DEST_PROMOTED', text: REPLICATION_ENDED }],
  };
}

/**
 * Formats the result of a promotion or dry run as text.
 *
 * @param url the etcd-syncer that handled the request; undefined if none was running and this
 *   process handled it
 */
export function promotionText(status: PromotionStatus, url?: string): readonly Line[] {
  if (isOpen(status)) return reportText(status, resultRows(status));
  const { revision, destination_revision = 0, confirmed = 0, committed = 0 } = status;
  const hasRevisions = revision > 0 && destination_revision > 0;
  const backlog = status.dry_run && confirmed > 0 && committed > confirmed;
  const sourceRevision = backlog
    ? `at ${revision} before the backlog`
    : `up to ${status.highest_revision}`;
  const positions: readonly Row[] = [
    ...clusterRows(status, `${identifyCluster(status.cluster_id)}, ${sourceText(status)}`),
    [
      'backlog',
      backlog
        ? `${formatEntries(countEntriesBetween(confirmed, committed))}, to be applied first`
        : undefined,
    ],
    unappliedRow(status),
    [
      'revisions',
      hasRevisions ? `primary ${sourceRevision}, standby at ${destination_revision}` : undefined,
    ],
    [
      'skip',
      status.revisions_to_skip
        ? `${formatCount(status.revisions_to_skip)} revisions, for the outage so far`
        : undefined,
    ],
    ['learner', status.seat],
  ];
  // A promotion that ended before it contacted the source or the standby has no positions.
  const all: readonly Row[] = [['instance', url], ...(status.cluster_id === '0' ? [] : positions)];
  return reportText(status, all, refusalHeadline(status, url));
}

function refusalHeadline({ error }: PromotionStatus, url: string | undefined): string {
  if (url === undefined)
    return 'Not promoted. Replication is not running: start the service again.';
  // A rehearsal, or a fault of the disk or the standby, may hold up replication too.
  const isHeldUp =
    error?.code === 'DATA_DIR' ||
    error?.code === 'PROMOTE_UNDER_WAY' ||
    error?.code === 'PROMOTE_INCONSISTENT' ||
    (isErrorCode(error?.code) && isAboutDestination(error.code));
  return isHeldUp ? 'Not promoted.' : 'Not promoted; replication continues.';
}

/** Formats the result of --standby-only, which knows the source only through the standby's data. */
export function standbyOnlyText(status: PromotionStatus): readonly Line[] {
  if (isOpen(status)) return reportText(status, resultRows(status));
  const { cluster_id, destination_revision } = status;
  return reportText(status, [
    ...clusterRows(
      status,
      cluster_id === '0' ? 'not contacted' : `cluster ${cluster_id}, not contacted`,
    ),
    ['revision', destination_revision ? `standby at ${destination_revision}` : undefined],
    ['learner', status.seat],
  ]);
}

/** True once a promotion or rehearsal has opened the standby to clients. */
function isOpen({ complete, dry_run }: PromotionStatus): boolean {
  return complete !== undefined && !dry_run;
}

/** Only a plan or a refusal needs the clusters and their positions. */
function resultRows(status: PromotionStatus): readonly Row[] {
  return [
    dataRow(status),
    unappliedRow(status),
    // A failback removes a learner that is left.
    ['learner', isVerbose() && !status.rehearsal ? status.seat : undefined],
    ...leaseOutcomeRows(status),
  ];
}

function clusterRows(status: PromotionStatus, source: string): readonly Row[] {
  return [['primary', source], ['standby', destinationText(status)], dataRow(status)];
}

function dataRow(status: PromotionStatus): Row {
  const primary = isPromotionComplete(status) ? 'old primary' : 'primary';
  const { revision } = status;
  return ['data', revision === 0 ? undefined : `as of the ${primary}'s revision ${revision}`];
}

function unappliedRow({ unapplied }: PromotionStatus): Row {
  const reason = 'not known to be committed, or received after replication ended';
  return ['not applied', unapplied === 0 ? undefined : `${formatEntries(unapplied)}: ${reason}`];
}

function leaseOutcomeRows({ leases, unrenewed_leases }: PromotionStatus): readonly Row[] {
  return [['leases', leases && leasesText(leases)], ...leaseRows({ leases, unrenewed_leases })];
}

/** A member that has never started has published no client URLs. */
function destinationText({ destination, client_urls }: PromotionStatus): string {
  const name = nameOfSide('destination');
  if (name !== undefined) return name;
  if (client_urls === undefined) return destination;
  return client_urls.length > 0 ? [...new Set(client_urls)].join() : `${destination} (peer URLs)`;
}

function reportText(
  status: PromotionStatus,
  rows: readonly Row[],
  refusal?: string,
): readonly Line[] {
  const grace = describeGrace(status);
  return printableLines([
    headline(status, refusal),
    ...lossLines(status),
    ...tableLines([
      ...rows,
      ['grace', grace && `${grace}; clients need not wait for that`],
      ['options', status.options?.join(' ')],
    ]),
    ...issueLines(status),
  ]);
}

function tableLines(all: readonly Row[]): readonly Line[] {
  const rows = all.filter(([, value]) => value !== undefined);
  const width = Math.max(...rows.map(([name]) => name.length));
  return rows.map(([name, value = '']) => item(`  ${name.padEnd(width)}  `, value));
}

function issueLines(status: PromotionStatus): readonly Line[] {
  const { hindrances, error } = status;
  return [
    ...hindrances.map(issue => detail(`blocker: ${issueText(issue)}`)),
    ...warningLines(status),
    ...restartLines(status),
    ...copierLines(status),
    // Do not repeat an error that is already listed as a blocker.
    ...(error === undefined || hindrances.some(({ code }) => code === error.code)
      ? []
      : [detail(`${error.code}: ${error.message}`)]),
  ];
}

/** Formats the report of a promotion that continues although clients can already switch. */
export function interimLines(status: PromotionStatus): readonly Line[] {
  const unsettled = { ...status, leases: undefined, unrenewed_leases: undefined };
  return promotionText(unsettled);
}

/** Formats the parts of the report that can still change after clients have been told to switch. */
export function followUpLines(status: PromotionStatus): readonly Line[] {
  const leases = tableLines(leaseOutcomeRows(status));
  return printableLines([...lossLines(status), ...leases, ...issueLines(status)]);
}

/** Formats what the operator must know before confirming a rehearsal. */
export function rehearsalPlanLines(plan: PromotionStatus): readonly Line[] {
  return printableLines([
    `A rehearsal makes ${destinationText(plan)} writable, and stops updating it until you end the rehearsal.`,
    ...warningLines(plan),
    ...restartLines(plan, 'locks'),
    ...copierLines({ ...plan, rehearsal: true }),
  ]);
}

/** Formats what the operator must know before confirming a promotion that closes the primary record. */
export function unsafePlanLines(plan: PromotionStatus): readonly Line[] {
  return printableLines(['Nothing has been promoted yet.', ...warningLines(plan)]);
}

/**
 * Says what to do next.
 *
 * @param isReminder true if this command has already told the operator to switch clients
 * @param afterwards replaces the advice to fail back, if the source cannot become a standby
 */
export function closingLines(
  status: PromotionStatus,
  isReminder: boolean,
  afterwards = AFTER_PROMOTION,
): readonly string[] {
  const { kind } = outcomeOf(status);
  const { complete, dry_run, error, ready, promoted_before } = status;
  if (kind === 'rehearsal')
    return complete === undefined || error ? [END_REHEARSAL] : [switchLine(status), END_REHEARSAL];
  if (isPromotionComplete(status))
    return isReminder
      ? [switchLine(status, true)]
      : [afterwards, switchLine(status, promoted_before)];
  if (kind === 'promotion')
    return [`To finish, run the same command ${dry_run ? 'without --dry-run' : 'again'}.`];
  // An interruption's message is its own advice, and a cancellation needs none.
  if (error?.code === 'INTERRUPTED' || error?.code === 'PROMOTE_CALLED_OFF') return [];
  if (!ready || error !== undefined) return [RESOLVE_BLOCKERS];
  return dry_run ? [REPEAT_FOR_REAL] : [];
}

/** For a log with fields. The warnings come first, since some say what to do before any client moves. */
export function completionText(status: PromotionStatus): readonly Line[] {
  // The other restarts can wait for the report.
  const lines = printableLines([
    ...warningsOf(status).map(issue => detail(issueText(issue))),
    ...restartLines(status, 'locks'),
  ]);
  const heading = status.rehearsal ? 'Before you test:' : 'Before you switch clients:';
  return [...(lines.length > 0 ? [heading, ...lines] : []), switchLine(status)];
}

function switchLine(status: PromotionStatus, isReminder = false): string {
  const { rehearsal, not_serving: absent = [] } = status;
  const names = absent.map(({ name }) => name).join(', ');
  const problem =
    absent.length > 1 ? `members ${names} do not serve` : `member ${names} does not serve`;
  const urls = servingUrls(status).join();
  const deferred = deferredSwitch(status);
  const action = rehearsal
    ? 'Start the clients that you want to test'
    : (deferred ??
      `Switch clients to the new primary ${isReminder ? 'if you have not yet done so' : 'now'}`);
  const promoted = deferred ? 'Promoted. ' : 'Promotion complete. ';
  const result = rehearsal ? 'The standby is writable. ' : promoted;
  return printable(
    absent.length > 0
      ? `${rehearsal ? 'The standby is writable' : 'Promoted'}, but ${problem}. ${action}, using only ${urls || 'the other members'}.`
      : `${isReminder ? '' : result}${action}${urls ? `: ${urls}` : '.'}`,
  );
}

/** Says what has to precede the switch, if clients would fail at the new primary now. */
function deferredSwitch({ warnings }: PromotionStatus): string | undefined {
  const closed = warnings.find(isAboutClosedRecord);
  const steps: string[] = [];
  if (warnings.some(({ kind }) => kind === 'rejects-writes'))
    steps.push('make sure that the new primary accepts writes, as the warning above describes');
  if (closed !== undefined) {
    const scope = closed.kind === 'record-may-be-closed' ? IF_KUBERNETES : '';
    steps.push(`${scope}stop ${clientsToStop(closed.closed_for)} and run \`${closed.command}\``);
  }
  if (steps.length === 0) return undefined;
  return `First, ${steps.join('. Next, ')}. Only then start clients at the new primary`;
}

function servingUrls({ destination, client_urls, not_serving = [] }: PromotionStatus): string[] {
  const avoided = not_serving.flatMap(member => member.client_urls);
  return [...new Set(client_urls ?? destination.split(','))].filter(url => !avoided.includes(url));
}

function mayHaveLostWrites(status: PromotionStatus): boolean {
  return isPromotionComplete(status) && !status.complete;
}

/** Returns the warning that says most about the loss: its size, or else when it may have begun. */
function lossWarning({ warnings }: PromotionStatus): PromotionIssue | undefined {
  return (
    warnings.find(({ kind }) => kind === 'known-loss') ??
    warnings.find(({ kind }) => kind === 'possible-loss')
  );
}

function lossLines(status: PromotionStatus): readonly string[] {
  if (!mayHaveLostWrites(status)) return [];
  const { kind, text = 'the last writes that the old primary acknowledged may be missing' } =
    lossWarning(status) ?? {};
  return [`${kind === 'known-loss' ? 'Known' : 'Possible'} loss: ${text}.`];
}

function warningLines(status: PromotionStatus): readonly Line[] {
  return warningsOf(status)
    .filter(issue => !(mayHaveLostWrites(status) && issue === lossWarning(status)))
    .map(issue => detail(`warning: ${issueText(issue)}`));
}

/** The JSON names locks in both lists, and the text in only one. */
function warningsOf(status: PromotionStatus): readonly PromotionIssue[] {
  const { warnings, restarts = [], grace_warnings = [] } = status;
  const hasLocks = restarts.some(({ kind }) => kind === 'locks');
  return warnings
    .filter(({ kind }) => kind !== 'detail' || isVerbose())
    .filter(({ kind }) => !(hasLocks && kind === 'locks'))
    .concat(grace_warnings.map(text => ({ text })));
}

/** A warning about revisions already has the advice, with its figures. */
function restartLines(
  { restarts = [], dry_run }: PromotionStatus,
  only?: RestartKind,
): readonly Line[] {
  const shown = restarts
    .filter(({ kind, code }) => kind !== 'revisions' || (dry_run && code === undefined))
    .filter(({ kind }) => kind === (only ?? kind));
  return formatRestarts('restart', shown);
}

/** A line does not change when its copier arrives, so that it is printed once. */
function copierLines({ copiers = [], rehearsal, complete }: PromotionStatus): readonly Line[] {
  const occasion = rehearsal ? 'rehearsal' : complete === undefined ? 'standby' : 'promotion';
  return copiers.map(each =>
    detail(`copier: ${describeCopier({ ...each, arrived: false }, occasion)}`),
  );
}

function headline(status: PromotionStatus, refusal = 'Not promoted.'): string {
  const outcome = outcomeOf(status);
  switch (outcome.kind) {
    case 'none':
      return unpromotedHeadline(status, refusal);
    case 'rehearsal':
      return rehearsalHeadline(outcome.startedAt, outcome.seconds);
    case 'promotion':
      return promotedHeadline(status, outcome.promotedAt, outcome.isLossless);
  }
}

function rehearsalHeadline(at: string, seconds: number | undefined): string {
  const result =
    seconds === undefined
      ? 'its failover did not finish'
      : `clients would have waited ${seconds.toFixed(1)} s`;
  return `Rehearsal started at ${at}: ${result}.`;
}

function promotedHeadline(
  { promoted_before, seconds }: PromotionStatus,
  at: string,
  isLossless: boolean | undefined,
): string {
  if (isLossless === undefined)
    return `Promoted at ${at}, but the promotion is not complete: do not switch clients yet.`;
  if (promoted_before === true)
    return `The standby was already promoted at ${at}: nothing has been replicated since then.`;
  const time = seconds === undefined ? '' : `; ready for clients after ${seconds.toFixed(1)} s`;
  return `Promoted at ${at}${isLossless ? ': no writes were lost' : ''}${time}.`;
}

function unpromotedHeadline({ dry_run, ready, error }: PromotionStatus, refusal: string): string {
  if (error?.code === 'INTERRUPTED')
    return 'Interrupted: the standby may or may not have been promoted.';
  if (!ready || error !== undefined) return dry_run ? 'not ready' : refusal;
  return dry_run ? 'ready' : 'Promoting.';
}

function sourceText(status: PromotionStatus): string {
  const { source_answers, source_silent_seconds } = status;
  const silence =
    source_silent_seconds === undefined
      ? ''
      : `, last contact ${source_silent_seconds.toFixed(1)} s ago`;
  return `${source_answers ? 'responding' : 'not reporting its position'}${silence}`;
}

function leasesText(counts: NonNullable<PromotionStatus['leases']>): string | undefined {
  const { watched, alive, revoked, gone, unknown } = counts;
  const waiting = watched - alive - revoked - gone - unknown;
  if (waiting === watched) return undefined;
  const parts = Object.entries({
    renewed: alive,
    'not renewed': revoked,
    gone,
    'left to expire': unknown,
    'not decided yet (see `etcd-syncer status`)': waiting,
  });
  return parts.flatMap(([outcome, count]) => (count > 0 ? `${count} ${outcome}` : [])).join(', ');
}

function issueText({ code, text }: PromotionIssue): string {
  return code === undefined ? text : `${code}: ${text}`;
}
