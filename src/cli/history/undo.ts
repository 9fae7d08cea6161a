import { type Command, InvalidArgumentError, Option } from 'commander';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { fromByteString } from '../../base/model/bytes.ts';
import { required } from '../../base/util/required.ts';
import { formatCountOf } from '../../base/util/units.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import { parseDuration } from '../../config/values.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { namespaceKey } from '../../history/kubernetes.ts';
import { ALWAYS, type Selection } from '../../history/selection.ts';
import type { Action, Overrides } from '../../history/undo/decide.ts';
import { RevertPlan } from '../../history/undo/plan.ts';
import { findScope, type Scope } from '../../history/undo/scope.ts';
import { findSpan } from '../../history/undo/span.ts';
import { type KeyAction, Undo } from '../../history/undo/undo.ts';
import { isOriginOf, type LiveCluster } from '../../pair/live-cluster.ts';
import { planFromCluster } from '../../pair/recent-writes.ts';
import { checkpointKeysOf, findMapping, requireUnmirrored } from '../../pair/undo-mapping.ts';
import { parseClusterId } from '../options/command-options.ts';
import { printLines } from '../terminal/command-io.ts';
import { CommandLine } from './command-line.ts';
import { addConnectionOptions } from './connection.ts';
import { addInputFlags, endpointsOf, type InputFlags } from './flags.ts';
import { describeLag, type HistoryInput, isRecordedFrom, withHistory } from './input.ts';
import {
  addSelectionFlags,
  formatRevisions,
  type SelectionFlags,
  selectionOf,
  withFixedTimes,
} from './selection.ts';
import {
  describeOmissions,
  planLines,
  resultLines,
  type UndoReport,
  undoJson,
} from './undo-report.ts';

interface UndoFlags extends InputFlags, SelectionFlags, Overrides {
  readonly allowCluster?: bigint;
  readonly apply?: boolean;
}

/** These lose a value that the cluster has now. */
const DESTRUCTIVE: readonly Action[] = ['revert', 'delete'];

const EXAMPLES = `
Examples:
  etcd-syncer undo --from-cluster --endpoints=10.0.0.1:2379 --revisions=4711
  etcd-syncer undo --config=config.yaml --since=20m --user=deploy --prefix=/app/ --apply
  etcd-syncer undo --config=config.yaml --namespace=shop --apply`;

export function undoCommand(parent: Command): void {
  const command = addSelectionFlags(parent.command('undo'))
    .description('take back the selected writes in the live cluster; only plans without --apply')
    .option('--apply', 'write the keys')
    .addOption(new Option('--dry-run', 'only print the plan (the default)').conflicts('apply'))
    .option('--overwrite-changed', 'also write the keys that have changed since, which loses that')
    .option(
      '--ended-leases <action>',
      'also write the keys whose lease has ended: `regrant` it, grant it with a TTL such as 5m, or `detach` them',
      parseEndedLeases,
    )
    .option(
      '--allow-cluster <id>',
      'accept this cluster ID, in hex, as the successor of the cluster that made the writes',
      parseClusterId,
    )
    .option('--json', 'print a JSON object');
  addConnectionOptions(addInputFlags(command), 'undo')
    .addHelpText('after', EXAMPLES)
    .action((flags: UndoFlags) => {
      const selection = selectionOf(flags);
      const needs = {
        cluster: true,
        acceptsPart: true,
        revision: (selection.revisions ?? ALWAYS).to,
      };
      const line = withFixedTimes(CommandLine.of(command), flags);
      return withHistory(flags, input => runUndo(flags, line, input), needs);
    });
}

async function runUndo(flags: UndoFlags, line: CommandLine, input: HistoryInput): Promise<void> {
  const { context, timelines, workspace } = input;
  const { allowCluster, namespace, apply = false, json } = flags;
  const cluster = required(input.cluster, 'a cluster');
  const { config } = context;
  const given = selectionOf(flags);
  const scope = await findScope({
    ...input,
    given: withEitherName(flags, input, cluster),
    namespace,
  });
  const span = await findSpan(timelines, scope.selection);
  const { timeline } = required(span.at(-1), 'a timeline');
  const nameOf = findMapping(config, cluster, timeline, allowCluster);
  const selection = { ...scope.selection, isSelected: selectionOf(flags, nameOf).isSelected };

  const checkpointKeys = checkpointKeysOf(config, cluster);
  const options = { timelines, span, selection, nameOf, checkpointKeys, workspace };
  using client = await sourceCluster(cluster.context).connect({ clusterId: cluster.clusterId });
  // Other endpoints may lead to a restored cluster with the same ID, and other writes.
  const isRecorded =
    !endpointsOf(flags) && span.every(part => isRecordedFrom(cluster, part.timeline));
  const mayAsk = isRecorded && flags.endedLeases !== 'regrant';
  const recent = mayAsk ? await planFromCluster(client, cluster, options) : undefined;
  await using plan = recent ?? (await RevertPlan.read(options));
  if (allowCluster === undefined) requireUnmirrored(config, cluster, plan);
  const isOrigin = allowCluster === undefined && isOriginOf(cluster, timeline);
  const minRevision = isOrigin ? ((selection.revisions ?? plan.revisions)?.to ?? 0) : 0;
  const { logger } = context;
  const undo = new Undo({ client, plan, overrides: flags, minRevision, workspace, logger });
  const actions = await undo.check();
  const revision = cluster.revision ?? undo.revision;
  const lag = describeLag({ cluster: { ...cluster, revision } }, timeline, plan.endRevision);
  if (
    namespace &&
    lag &&
    !(selection.isDeletion || given.revisions || given.times || input.isPartial)
  )
    await requireNamespace(client, namespace, lag);
  const isHeld =
    apply && scope.isInferred && actions.some(({ action }) => DESTRUCTIVE.includes(action));
  const report: UndoReport = {
    cluster,
    timeline: span[0]?.timeline ?? timeline,
    selection,
    plan,
    blindSpot: plan.blindSpot ?? lag,
    omissions: describeOmissions(input, given, scope, lag),
    actions,
    endedLeases: undo.endedLeases.size,
    overrides: flags,
    isApplied: apply && !isHeld,
    applyCommand: applyCommandOf(line, given, scope, plan),
  };
  if (!json) await printLines(planLines(report));
  if (isHeld) {
    const text = `nothing was written, because the plan reverts or deletes keys, and the selection ${reasonToHold(input, namespace)}. To carry it out, name its revisions:\n  ${report.applyCommand}`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const overtaken = apply ? await undo.apply(actions) : [];
  await printLines(json ? [undoJson(report)] : resultLines(report, overtaken));
  if (apply) requireNoRefusal(actions);
}

/** Filters also take a key's name in a mirror, which depends on the timeline that has the writes. */
function withEitherName(
  flags: UndoFlags,
  { context, timelines }: HistoryInput,
  cluster: LiveCluster,
): Selection {
  const mappings = timelines.flatMap(timeline => {
    try {
      return findMapping(context.config, cluster, timeline, flags.allowCluster);
    } catch (error) {
      // The refusal is repeated if the plan needs this timeline.
      if (toSyncerError(error).code === 'HISTORY_OTHER_CLUSTER') return [];
      throw error;
    }
  });
  return selectionOf(flags, key =>
    mappings.map(map => map(key)).find(name => name && name !== key),
  );
}

/** A namespace that is gone was deleted after the input's end, so the cluster should be read. */
async function requireNamespace(client: EtcdClient, name: string, lag: string): Promise<void> {
  const found = await unlessDenied(client.range({ key: fromByteString(namespaceKey(name)) }));
  if (found?.kvs.length === 0)
    throw new SyncerError('HISTORY_RANGE', `the namespace ${name} is gone, but ${lag}`);
}

function reasonToHold({ isPartial }: HistoryInput, namespace: string | undefined): string {
  if (isPartial) return 'reaches beyond the input';
  return namespace ? `has no deletion of the namespace ${namespace}` : 'has no start';
}

/** Closes an open end, which would also select the writes that are made after the plan. */
function applyCommandOf(
  line: CommandLine,
  given: Selection,
  scope: Scope,
  plan: RevertPlan,
): string {
  // A deletion has its own end, and its revisions cannot be selected if etcd has compacted them.
  const hasEnded =
    scope.selection.isDeletion ||
    (given.revisions ?? ALWAYS).to < ALWAYS.to ||
    (given.times ?? ALWAYS).to < Date.now();
  const revisions = scope.selection.revisions ?? plan.revisions;
  const exact =
    revisions && (scope.isInferred || !hasEnded)
      ? line.without('--since', '--until').set('--revisions', formatRevisions(revisions))
      : line;
  return String(exact.without('--dry-run').set('--apply'));
}

function requireNoRefusal(actions: readonly KeyAction[]): void {
  const refusals = actions.flatMap(({ refusal }) => refusal ?? []);
  const [first] = refusals;
  if (first === undefined) return;
  const text = `the cluster has refused ${formatCountOf(refusals.length, 'key')}, and the others are done. \`etcd-syncer history --raw=previous\` with --key and --revisions prints an old value for \`etcdctl put\``;
  throw new SyncerError(first.code, text, {}, { cause: first });
}

function parseEndedLeases(text: string): Overrides['endedLeases'] {
  if (text === 'regrant' || text === 'detach') return text;
  const seconds = /[a-z]$/.test(text) ? parseDuration(text) : undefined;
  if (seconds !== undefined && seconds > 0) return Math.ceil(seconds);
  throw new InvalidArgumentError('must be regrant, detach, or a TTL with its unit, such as 5m.');
}
