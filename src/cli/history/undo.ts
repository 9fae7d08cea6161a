import type { Command } from 'commander';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { SyncerError } from '../../base/errors/errors.ts';
import { fromByteString } from '../../base/model/bytes.ts';
import { required } from '../../base/util/required.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { DEFAULT_ROOT, namespaceKey } from '../../history/kubernetes.ts';
import { listHistory } from '../../history/list.ts';
import { ALWAYS } from '../../history/selection.ts';
import type { Action, KeyAction } from '../../history/undo/decide.ts';
import { Undo } from '../../history/undo/undo.ts';
import { isOriginOf } from '../pair/live-cluster.ts';
import { isOwnKey, permitPlan } from '../pair/undo-mapping.ts';
import { addChangingAction, printChange, type Reported } from '../terminal/change.ts';
import { printLines, printNote } from '../terminal/command-io.ts';
import { wrapLines } from '../terminal/print.ts';
import { readableJson } from '../terminal/readable.ts';
import { CommandLine } from './command-line.ts';
import { addConnectionOptions } from './connection.ts';
import { describeLag, type HistoryInput, withHistory } from './input.ts';
import { OwnWrites } from './own-writes.ts';
import { textLines } from './report.ts';
import {
  formatRevisions,
  hasSelection,
  lockTestOf,
  selectionOf,
  withFixedTimes,
  withRoot,
} from './selection.ts';
import { type Coverage, describeShortfalls, requireWritten } from './undo-coverage.ts';
import { chooseSide, type UndoRequest } from './undo-failover.ts';
import { addUndoFlags, type UndoFlags } from './undo-flags.ts';
import { backupOf, type Planned, readPlan, type UndoInput } from './undo-input.ts';
import { planLines, resultLines, type UndoReport, undoFields } from './undo-report.ts';
import { undoSaved } from './undo-saved.ts';

const RECENT_REVISIONS = 10;
const SELECT =
  'Select the writes to take back with --revisions, --since, --deletes, --key, --prefix or --namespace. `etcd-syncer history` lists them all';
const END_REHEARSAL = '`etcd-syncer rehearse --end`';

/** These lose a value that the cluster has now. */
const DESTRUCTIVE: readonly Action[] = ['revert', 'delete'];

/** A retry with --since=20m selects the first run's writes, once the original ones are older than that. */
const REVERSAL = {
  code: 'CONFIG_INVALID',
  reason: 'the plan takes back the writes of the last undo',
} as const;

const WHERE_VALUES =
  '`etcd-syncer history --raw=previous` with --key and --revisions prints an old value for `etcdctl put`';

const EXAMPLES = `
Examples:
  etcd-syncer undo --from-cluster --endpoints=10.0.0.1:2379 --revisions=4711
  etcd-syncer undo --config=config.yaml --since=20m --user=deploy --prefix=/app/ --apply
  etcd-syncer undo --config=config.yaml --namespace=shop --apply
  etcd-syncer undo --snapshot=backup.db --endpoints=10.0.0.1:2379 --prefix=/app/ --apply
  etcd-syncer undo --config=config.yaml --saved=/var/lib/etcd-syncer/failback-TIME --apply

Exit code 0: planned, or everything selected is back; 2: no selection, or a wrong flag; 3: refused, or keys were
skipped, not found or deleted again. To end a rehearsal, use \`rehearse --end\` instead.`;

export function undoCommand(parent: Command): void {
  const command = parent.command('undo');
  addConnectionOptions(addUndoFlags(command), 'undo').addHelpText('after', EXAMPLES);
  addChangingAction(command, (flags: UndoFlags) => {
    if (flags.saved !== undefined) return undoSaved(flags.saved, flags, CommandLine.of(command));
    if (!hasSelection(flags)) return refuseWithoutSelection(flags);
    const { revisions = ALWAYS } = selectionOf(flags);
    // A namespace's deletion is searched for in the cluster's later revisions too.
    const isBackupEnough = backupOf(flags) !== undefined && flags.namespace === undefined;
    const needs = {
      cluster: true,
      acceptsPart: true,
      isLast: flags.apply === true,
      firstRevision: revisions.from,
      revision: isBackupEnough ? 0 : revisions.to,
    };
    const line = withFixedTimes(CommandLine.of(command), flags);
    return withHistory(
      flags,
      async history => runUndo(await chooseSide({ flags, line, history })),
      needs,
    );
  });
}

async function runUndo({ line, history, split, ...request }: UndoRequest): Promise<Reported> {
  const flags = await withRoot(request.flags, history);
  const { context, workspace } = history;
  const { allowCluster, apply = false, json } = flags;
  const cluster = required(history.cluster, 'a cluster');
  using client = await sourceCluster(cluster.context).connect({ clusterId: cluster.clusterId });
  const input = { ...history, flags, cluster, client };
  const planned = await readPlan(input);
  await using plan = planned.plan;
  const permit = permitPlan(context.config, cluster, plan, allowCluster);
  const minRevision = minRevisionOf(input, planned);
  const { logger } = context;
  const isLock = lockTestOf(flags, planned.nameOf);
  const undo = new Undo({
    client,
    plan,
    overrides: flags,
    isLock,
    isFromBackup: flags.snapshot !== undefined,
    minRevision,
    workspace,
    logger,
  });
  const actions = await undo.check();
  const reached = { ...cluster, revision: cluster.revision ?? undo.revision };
  const lag =
    planned.backup || split?.planned === 'earlier'
      ? undefined
      : describeLag({ cluster: reached }, planned.last, plan.endRevision);
  const coverage = { ...input, ...planned, lag, split };
  await requireNamespace(coverage);
  const ownWrites = new OwnWrites(context.config.dataDir, cluster.clusterId);
  // A printed command names revisions, and so can take back an undo on purpose.
  const isReversal =
    apply && !planned.given.revisions && !planned.backup && (await ownWrites.areIn(actions));
  const hold = isReversal ? REVERSAL : apply ? findHold(coverage, actions) : undefined;
  const report: UndoReport = {
    ...coverage,
    actions,
    endedLeases: undo.endedLeases.size,
    withUnknownOwners: undo.withUnknownOwners,
    possibleLocks: undo.possibleLocks,
    isApplied: apply && hold === undefined,
    applyCommand: applyCommandOf(line, planned, isReversal),
  };
  if (!json) await printLines(wrapLines(planLines(report), process.stdout));
  if (hold !== undefined) {
    const text = `nothing was written, because ${hold.reason}. To carry it out, name its revisions:\n  ${report.applyCommand}`;
    throw new SyncerError(hold.code, text);
  }
  const overtaken = apply ? await undo.apply(permit, actions) : [];
  if (apply) await ownWrites.store(actions, logger);
  if (!json) await printLines(wrapLines(resultLines(report, overtaken), process.stdout));
  const reported = printChange(flags, undoFields(report), () => undefined, readableJson);
  if (apply) requireWritten(actions, describeShortfalls(coverage, actions), WHERE_VALUES);
  return reported;
}

function minRevisionOf({ flags, cluster }: UndoInput, planned: Planned): number {
  const { plan, scope, last, backup } = planned;
  if (flags.allowCluster !== undefined || !isOriginOf(cluster, last)) return 0;
  return backup ? plan.endRevision : ((scope.selection.revisions ?? plan.revisions)?.to ?? 0);
}

/** A namespace that is gone was deleted after the input's end, so the cluster should be read. */
async function requireNamespace(coverage: Coverage & UndoInput): Promise<void> {
  const { flags, client, given, scope, lag, isPartial } = coverage;
  const { namespace, root = DEFAULT_ROOT } = flags;
  if (!namespace || !lag || scope.isDeletion || given.revisions || given.times || isPartial) return;
  const found = await unlessDenied(
    client.range({ key: fromByteString(namespaceKey(root, namespace)) }),
  );
  if (found?.kvs.length === 0)
    throw new SyncerError('HISTORY_RANGE', `the namespace ${namespace} is gone, but ${lag}`);
}

/** Says why a plan is not carried out: it may do more than the operator expects. */
function findHold(
  coverage: Coverage,
  actions: readonly KeyAction[],
): { readonly code: ErrorCode; readonly reason: string } | undefined {
  const { scope, split } = coverage;
  const isLater = split?.planned === 'later';
  if (isLater && !split.hasExactTimes)
    return {
      code: 'HISTORY_RANGE',
      reason:
        'the new primary does not know the times of its writes, so the plan has all selected ones since the promotion',
    };
  const lacksStart = isLater && split.given.since === undefined && !coverage.flags.deletes;
  if (
    !(
      (scope.isInferred || lacksStart) &&
      actions.some(({ action }) => DESTRUCTIVE.includes(action))
    )
  )
    return undefined;
  const reason = `the plan reverts or deletes keys, and the selection ${reasonToHold(coverage)}`;
  return { code: 'CONFIG_INVALID', reason };
}

function reasonToHold({ isPartial, flags: { namespace } }: Coverage): string {
  if (isPartial) return 'reaches beyond the input';
  return namespace ? `has no deletion of the namespace ${namespace}` : 'has no start';
}

/** Closes an open end, which would also select the writes that are made after the plan. */
function applyCommandOf(
  line: CommandLine,
  { given, scope, plan, backup }: Planned,
  isReversal: boolean,
): string {
  // A deletion has its own end, and its revisions cannot be selected if etcd has compacted them.
  const hasEnded =
    backup !== undefined ||
    scope.isDeletion ||
    (given.revisions ?? ALWAYS).to < ALWAYS.to ||
    (given.times ?? ALWAYS).to < Date.now();
  const revisions = scope.selection.revisions ?? plan.revisions;
  const exact =
    revisions && (scope.isInferred || !hasEnded || isReversal)
      ? line.without('--since', '--until').set('--revisions', formatRevisions(revisions))
      : line;
  return String(exact.without('--dry-run').set('--apply'));
}

/**
 * Answers `undo` without a selection with the latest writes and CONFIG_INVALID. It makes no plan,
 * since that would revert everything, and the operator may have meant to end a rehearsal.
 */
async function refuseWithoutSelection(flags: UndoFlags): Promise<never> {
  let hasRehearsal = false;
  const list = async (input: HistoryInput): Promise<void> => {
    hasRehearsal = input.cluster?.hasRehearsal === true;
    if (!flags.json) await printLines(await recentLines(input));
  };
  await withHistory(flags, list, { cluster: true }).catch((error: unknown) => {
    if (!(error instanceof SyncerError) || error.code === 'INTERRUPTED') throw error;
    printNote(`could not list the recent writes: ${error.message}`);
  });
  // A rehearsal's test may have deleted the keys that tell of it.
  const text = hasRehearsal
    ? `the standby is in a rehearsal. To end it, run ${END_REHEARSAL}.\nThis command has another purpose, and needs a selection. ${SELECT}`
    : `nothing is selected. ${SELECT}.\nTo end a rehearsal, run ${END_REHEARSAL} instead. \`etcd-syncer promote --undo\` takes back a promotion`;
  throw new SyncerError('CONFIG_INVALID', text);
}

async function recentLines(input: HistoryInput): Promise<string[]> {
  const { cluster, workspace, context } = input;
  const last = input.timelines.at(-1);
  // The history ends with a promotion.
  const { timelines } =
    cluster && last && !isOriginOf(cluster, last) ? await input.readCluster() : input;
  const from = Math.max(0, (cluster?.revision ?? 0) - RECENT_REVISIONS + 1);
  const selection = { revisions: { ...ALWAYS, from } };
  const entries: string[][] = [];
  for await (const item of listHistory(timelines, selection, workspace)) {
    if (item.kind !== 'entry' || item.writes.every(({ key }) => isOwnKey(context.config, key)))
      continue;
    if (entries.push([...textLines(item, {})]) > RECENT_REVISIONS) entries.shift();
  }
  return entries.length === 0 ? [] : ['The most recent writes:', ...entries.flat()];
}
