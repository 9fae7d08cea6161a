import { join } from 'node:path';
import type { Side } from '../../base/model/side.ts';
import { shellQuote } from '../../base/util/shell-quote.ts';
import { formatCount, formatCountOf } from '../../base/util/units.ts';
import {
  findOldSourceProblem,
  mayHideWrites,
  type OldSourceStatus,
} from '../../status/old-source-status.ts';
import type {
  FailbackCheck,
  FailbackStatus,
  MirrorFailbackPlan,
  SavedData,
} from '../../status/switchover-status.ts';
import { describeForwarding, initialClusterAdvice, KEEP_KIT } from '../switchover/report.ts';
import { clusterName, identifyCluster } from '../terminal/cluster-names.ts';
import { item, type Line, printableLines, type Text } from '../terminal/print.ts';
import { quoteReadable } from '../terminal/readable.ts';
import { details, isVerbose } from '../terminal/verbose.ts';

export type Plan = FailbackCheck | MirrorFailbackPlan;

/** The output of --json. */
export interface FailbackResult {
  /** A failback that leaves the overwrite to replication ends as `prepared`, with the fields below. */
  readonly outcome: 'ready' | 'not-ready' | 'not-running' | 'prepared' | FailbackStatus['step'];
  readonly plan?: Plan;
  readonly failback?: FailbackStatus | undefined;
  readonly saved?: SavedData | undefined;
  readonly save_error?: string | undefined;
  /** True once the old source has the promoted cluster's data, and follows it. */
  readonly reversed?: boolean;
  readonly next_steps?: readonly string[];
}

const CHECK = 'Once the standby has caught up, run `etcd-syncer check`.';
const MOVE_BACK =
  'To move the primary back, stop its clients and run `etcd-syncer promote`. Another `etcd-syncer failback` then restores the original direction.';
const STAYS_WRITABLE =
  'Keep clients away from the old primary: as a mirror, it still accepts writes.';
const ALREADY_PREPARED = 'An earlier failback has already saved and prepared the old primary.';
const NO_LEADER = `A watch that requires a leader, as etcdctl's does, may have ended with "no leader".`;
const MOVES_NO_CLIENTS = 'It does not move clients back: the promoted cluster remains the primary.';
const BRIEF_INTENT = 'A failback saves and overwrites the old primary, and moves no clients back.';
const STOP_CLIENTS =
  "Stop the old primary's clients: their revisions, leases and locks become stale.";

type Confirmation = { readonly yes?: boolean; readonly dryRun?: boolean };

/** A failback that goes ahead shares one screen with its result. */
function isBrief({ blockers }: Plan, { yes, dryRun }: Confirmation): boolean {
  return dryRun !== true && blockers.length === 0 && (yes === true || !isVerbose());
}

/** With --yes, the operator has no decision to make, and needs only the warnings. */
function briefText(plan: Plan, watched: OldSourceStatus | undefined, flags: Confirmation): Text {
  const { urgent, before, isPrepared } = intentOf(plan);
  // The result names `lift` among its next steps.
  const warnings = warningLines(plan, isPrepared ? undefined : watched).filter(
    line => isVerbose() || !line.includes('DEST_REVISION_LOW'),
  );
  const intent = isPrepared ? [] : [...lateWriteLines(plan, watched, ''), BRIEF_INTENT, ...before];
  const decision = flags.yes ? [] : [...clusterLines(plan), ...intent];
  return printableLines([...decision, ...urgent, ...warnings]);
}

export function planText(plan: Plan, watched?: OldSourceStatus, flags: Confirmation = {}): Text {
  if (isBrief(plan, flags)) return briefText(plan, watched, flags);
  const { actions, notes, isPrepared } = intentOf(plan);
  const unsaved = isPrepared ? undefined : watched;
  const overwrite = 'Overwrite it, and make it the standby of the promoted cluster.';
  const intent = ['A failback will:', ...numbered([...actions, overwrite]), MOVES_NO_CLIENTS];
  return printableLines([
    ...clusterLines(plan),
    `Last common revision: ${plan.common_revision ?? 'unknown'}`,
    ...('promoted_at' in plan && plan.promoted_at ? [`Promoted at: ${plan.promoted_at}`] : []),
    // Nothing is watched before a promotion, which a blocked plan may lack.
    ...(isPrepared || (!watched && plan.blockers.length > 0) ? [] : lateWriteLines(plan, watched)),
    ...verdictLines(plan, unsaved, [...(isPrepared ? [] : intent), ...notes]),
  ]);
}

interface Intent {
  /** What precedes the overwrite. */
  readonly actions: readonly string[];
  readonly notes: readonly string[];
  /** The notes on which the operator must act before confirming. */
  readonly before: readonly string[];
  /** The notes that are printed even with --yes. */
  readonly urgent: readonly string[];
  readonly isPrepared?: boolean;
}

/** Only a plan with virtual members can fence the old primary. */
function intentOf(plan: Plan): Intent {
  if ('already_prepared' in plan) {
    const isPrepared = plan.already_prepared;
    const notes = [isPrepared ? ALREADY_PREPARED : STAYS_WRITABLE];
    const actions = [
      "Save the old primary's snapshot and later changes in the data directory.",
      ...plan.stale_learners.map(id => `Remove etcd-syncer's learner ${id} from it.`),
    ];
    return { actions, notes, before: [], urgent: notes, isPrepared };
  }
  const forwarding = describeForwarding(plan);
  return {
    actions: [
      `Fence the old primary${isVerbose() ? `, with virtual members at ${plan.old_source.virtual_peer_urls.join(', ')}` : ''}.`,
      'Save its snapshot and its later changes in the data directory.',
    ],
    notes: [STOP_CLIENTS, forwarding],
    before: [STOP_CLIENTS],
    urgent: plan.forwards_writes === false ? [forwarding] : details(forwarding),
  };
}

/** What is left to do after a failback that has ended as `prepared`. */
export function nextSteps(isReversed: boolean): readonly string[] {
  const start =
    'Start etcd-syncer with its usual options. If it is running, it continues by itself.';
  return [
    ...(isReversed ? [] : [start]),
    CHECK,
    "If clients remember revisions, raise the standby's with `etcd-syncer lift`.",
    MOVE_BACK,
  ];
}

/** @param standby what the configuration calls the old primary */
export function endText(
  result: FailbackResult,
  initialCluster?: string,
  standby: Side = 'source',
): Text {
  const { failback, reversed, next_steps } = result;
  if (result.outcome === 'not-running') return ['No failback is in progress.'];
  if (failback === undefined) return '';
  if (failback.step === 'rolled-back') return rollbackText(failback, reversed !== undefined);
  const { saved, warning } = failback;
  const [from, to] = [clusterName(failback.from), clusterName(failback.to)];
  const complete =
    warning === undefined
      ? `Failback complete. Cluster ${from} is now the standby of cluster ${to}.`
      : `Cluster ${from} is now the standby of cluster ${to}, but ${warning}.`;
  const heading = reversed
    ? 'Clients stay at the promoted cluster. Next:'
    : `To make cluster ${from} the standby of cluster ${to}:`;
  // The command has waited for a reversed standby to catch up.
  const optional = isVerbose() ? [] : [MOVE_BACK, ...(reversed ? [CHECK] : [])];
  return printableLines([
    ...(reversed === false ? [] : [complete]),
    ...(saved ? savedLines(saved) : [describeAbsentSave(failback)]),
    ...(next_steps
      ? [heading, ...numbered(next_steps.filter(step => !optional.includes(step)))]
      : adviceLines(failback, initialCluster, standby)),
    ...details(KEEP_KIT),
  ]);
}

/** @param isWithdrawn true if an abort has only withdrawn the permission, from a cluster that was never fenced */
function rollbackText({ from, error, fenced }: FailbackStatus, isWithdrawn: boolean): Text {
  const kept = `Cluster ${clusterName(from)} has all its data and`;
  const rolledBack = 'The failback was rolled back.';
  if (isWithdrawn)
    return printableLines([
      `${rolledBack} ${kept} accepts writes: let clients use only one of the two clusters.`,
    ]);
  return printableLines([
    error === undefined ? rolledBack : `${error.code}: ${error.message}`,
    `${kept} ${fenced ? 'keeps its virtual members' : 'its own leader again'}, so keep clients away from it.`,
  ]);
}

function adviceLines(
  { saved, absent_instances = [] }: FailbackStatus,
  initialCluster: string | undefined,
  standby: Side,
): readonly string[] {
  return [
    ...absent_instances.map(
      url =>
        `Warning: the instance at ${url} did not follow in the new direction. Check its log, and keep the active instance running until it follows.`,
    ),
    ...(saved?.cancels_watches || saved?.watches_continue
      ? []
      : [
          'Warning: watches that were open at the old primary are not cancelled, and may miss events without an error.',
        ]),
    saved?.watches_continue
      ? 'Restart the clients that wrote to the old primary, or watch a leader key there. Other watches continue, but may keep a key that only it had.'
      : 'Restart every client that stayed at the old primary: its cached revisions, leases and locks may be invalid.',
    ...(saved?.watches_continue ? details(NO_LEADER) : []),
    ...initialClusterAdvice(initialCluster),
    `Clients stay at the promoted cluster. To move them back, run \`etcd-syncer switchover --to=${standby}\`.`,
  ];
}

const SAVED_ELSEWHERE =
  "An earlier run has saved the old primary's lost writes, but this data directory has no such failback-* folder. Look for it on the host where that run was started, and pass it to `undo --saved`.";

function describeAbsentSave({ save_error }: FailbackStatus): string {
  return save_error === undefined
    ? SAVED_ELSEWHERE
    : `An earlier run has saved the old primary's lost writes. Keep this data directory's failback-* folders, which may have them: ${save_error}`;
}

/** @param watched undefined unless a running etcd-syncer has been watching both clusters */
export function lastWriteLines(
  watched: OldSourceStatus | undefined,
  { isZooKeeper = false, hasChanged = false } = {},
): readonly string[] {
  const describe = (at: string | undefined, undatedBefore: string | undefined): string => {
    if (watched === undefined) return 'unknown, because no etcd-syncer is watching';
    if (undatedBefore === undefined) return at ?? 'none seen since the promotion';
    return `at an unknown time before ${undatedBefore}, while etcd-syncer was not watching`;
  };
  const unread =
    watched && mayHideWrites(watched) ? 'its changes could not all be read' : undefined;
  const reason = isZooKeeper ? 'ZooKeeper is not watched for writes' : unread;
  const hidden = reason && `unknown, because ${reason}`;
  // A put is noticed only after some seconds, and a delete never.
  const unseen = hasChanged
    ? 'unknown: no put has been seen, but its revision has risen'
    : undefined;
  return [
    `Last client write at the old primary:      ${describe(watched?.last_client_write_at ?? hidden, watched?.undated_write_before)}`,
    `Last client write at the promoted cluster: ${describe(watched?.promoted_last_client_write_at ?? unseen, watched?.promoted_undated_write_before)}`,
  ];
}

function lateWriteLines(
  { revision = 0, common_revision = revision }: Plan,
  watched: OldSourceStatus | undefined,
  advice = ' If that number grows, a client still writes there or leases are expiring.',
): readonly string[] {
  // The service sees a write only some seconds later, and none from before the promotion.
  const undated = watched?.last_client_write_at === undefined ? revision - common_revision : 0;
  return [
    ...lastWriteLines(watched),
    ...(undated > 0
      ? [
          `The old primary has ${formatCountOf(undated, 'revision')} of unknown time after the common one.${advice}`,
        ]
      : []),
  ];
}

function numbered(steps: readonly string[]): readonly Line[] {
  return steps.map((step, i) => item(`  ${i + 1}. `, step));
}

function clusterLines(plan: Plan): readonly string[] {
  const { old_source: old, promoted, revision } = plan;
  return [
    `Old primary: ${identifyCluster(old.cluster_id, old.client_urls)}, at revision ${revision ?? 'unknown'}`,
    `Promoted: ${identifyCluster(promoted.cluster_id, promoted.client_urls)}, at revision ${plan.promoted_revision ?? 'unknown'}`,
  ];
}

function warningLines(plan: Plan, watched: OldSourceStatus | undefined): readonly string[] {
  const { revision, common_revision, rebuilt, warnings = [] } = plan;
  return [
    rebuilt === true &&
      common_revision === undefined &&
      "no common revision is known, because the old primary was restored or rebuilt. All its changes will be saved, but `undo --saved` may skip them. If it was restored, pass the backup's revision as --common-revision",
    revision !== undefined &&
      revision < (common_revision ?? 0) &&
      "the old primary is below the common revision, so it has lost data. If it was restored, pass the backup's revision as --common-revision to list its later writes",
    watched !== undefined &&
      findOldSourceProblem(watched, Date.now())?.state === 'bad' &&
      'clients have written to the old primary in the last five minutes. Move them first',
    ...warnings,
  ].flatMap(text => (text === false ? [] : `Warning: ${text}.`));
}

function verdictLines(
  plan: Plan,
  watched: OldSourceStatus | undefined,
  intent: readonly Line[],
): readonly Line[] {
  const warnings = warningLines(plan, watched);
  return plan.blockers.length === 0
    ? ['', ...intent, ...warnings, '', 'Ready.']
    : [...warnings, '', 'Not ready:', ...plan.blockers.map(each => item('  - ', each))];
}

function savedLines(saved: SavedData): readonly string[] {
  const warnings = warningsOf(saved);
  const snapshot = `Saved its full snapshot at revision ${saved.revision} in the same folder, as snapshot.db.`;
  return [
    `Saved ${formatCountOf(saved.changes, 'change')} after revision ${saved.common_revision}: ${join(saved.folder, 'changes.jsonl')}`,
    // Each warning is about data that only the snapshot has.
    ...(isVerbose() || warnings.length > 0 ? [snapshot] : []),
    ...warnings.map(text => `Warning: ${text}`),
    ...bothWroteLines(saved),
    ...(saved.changes > 0 ? [advisePutBack(saved.folder)] : []),
  ];
}

export function advisePutBack(folder: string): string {
  return `To plan putting the saved writes back, run \`etcd-syncer undo --saved=${shellQuote(folder)}\`.`;
}

function bothWroteLines({ written_by_both: both, changes }: SavedData): readonly string[] {
  if (both === undefined)
    return changes > 0
      ? ['Warning: it is not known which of these keys both primaries wrote.']
      : [];
  if (both.count === 0) return [];
  const unlisted = both.count - both.keys.length;
  return [
    `Warning: both primaries wrote at least ${formatCountOf(both.count, 'key')}. A counter or an allocator among them may have issued the same identifiers twice:`,
    ...both.keys.map(({ key_base64 }) => `  ${quoteReadable(Buffer.from(key_base64, 'base64'))}`),
    ...(unlisted > 0 ? [`  and ${formatCount(unlisted)} more`] : []),
  ];
}

function warningsOf(saved: SavedData): readonly string[] {
  const { compacted_revision, revision, common_revision, leases, users, roles } = saved;
  return [
    compacted_revision !== undefined &&
      `the old primary had compacted revision ${compacted_revision}, so the changes up to it lack deletions and overwritten values.`,
    revision < common_revision &&
      'the old primary was below the common revision, so it had lost data. Any writes since then are only in the snapshot.',
    leases > 0 && `${formatCountOf(leases, 'lease')} existed only at the old primary.`,
    users + roles > 0 &&
      `${formatCountOf(users, 'user')} and ${formatCountOf(roles, 'role')} differed between the clusters. The old primary's versions are only in the snapshot.`,
  ].filter(text => text !== false);
}
