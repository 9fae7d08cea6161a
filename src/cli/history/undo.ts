import { type Command, InvalidArgumentError, Option } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { required } from '../../base/util/required.ts';
import { formatCountOf } from '../../base/util/units.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import { parseDuration } from '../../config/values.ts';
import { ALWAYS, type Selection } from '../../history/selection.ts';
import type { Overrides } from '../../history/undo/decide.ts';
import { findDeletion } from '../../history/undo/namespace.ts';
import { RevertPlan } from '../../history/undo/plan.ts';
import { earliestTime, findSpan } from '../../history/undo/span.ts';
import { type KeyAction, Undo } from '../../history/undo/undo.ts';
import { isOriginOf } from '../../pair/live-cluster.ts';
import { planFromCluster } from '../../pair/recent-writes.ts';
import { checkpointKeysOf, findMapping, requireUnmirrored } from '../../pair/undo-mapping.ts';
import { parseClusterId } from '../options/command-options.ts';
import { printLines } from '../terminal/command-io.ts';
import { addConnectionOptions } from './connection.ts';
import { addInputFlags, endpointsOf, type InputFlags } from './flags.ts';
import { describeLag, type HistoryInput, isRecordedFrom, withHistory } from './input.ts';
import { describeUnsearched } from './report.ts';
import { addSelectionFlags, type SelectionFlags, selectionOf } from './selection.ts';
import { planLines, resultLines, type UndoReport, undoJson } from './undo-report.ts';

interface UndoFlags extends InputFlags, SelectionFlags, Overrides {
  readonly allowCluster?: bigint;
  readonly apply?: boolean;
}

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
    .hook('preAction', () => requireBounds(command))
    .action((flags: UndoFlags) => {
      const selection = selectionOf(flags);
      const needs = { cluster: true, revision: (selection.revisions ?? ALWAYS).to };
      return withHistory(flags, input => runUndo(flags, selection, input), needs);
    });
}

/** Otherwise every write of the history would be selected, or whatever arrives until --apply. */
function requireBounds(command: Command): void {
  const { revisions, since, user, deletes, namespace } = command.opts<UndoFlags>();
  if (revisions !== undefined && !(revisions.from > 0 && Number.isFinite(revisions.to)))
    command.error("error: option '--revisions' must name both ends, as in 4711..5002");
  if ([revisions, since, user, namespace].some(flag => flag !== undefined) || deletes) return;
  command.error(
    'error: select the writes with --revisions, --since, --user, --deletes or --namespace',
  );
}

async function runUndo(flags: UndoFlags, given: Selection, input: HistoryInput): Promise<void> {
  const { context, timelines, workspace } = input;
  const { allowCluster, namespace, apply = false, json } = flags;
  const cluster = required(input.cluster, 'a cluster');
  const { config } = context;
  const bounded = await withinHistory(given, namespace, input);
  const span = await findSpan(timelines, bounded);
  const { timeline } = required(span.at(-1), 'a timeline');
  const nameOf = findMapping(config, cluster, timeline, allowCluster);
  const selection = { ...bounded, isSelected: selectionOf(flags, nameOf).isSelected };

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
  const isOpen = !(selection.revisions || flags.until);
  const report: UndoReport = {
    cluster,
    timeline: span[0]?.timeline ?? timeline,
    selection,
    plan,
    blindSpot: plan.blindSpot ?? lag,
    unsearched: [
      ...(selection.revisions ? [] : describeUnsearched(timelines, given, selection.times?.from)),
      ...(isOpen && lag
        ? [
            `${lag}, so later writes were not searched: list them with \`etcd-syncer history --from-cluster\`, and undo them with --revisions`,
          ]
        : []),
    ],
    actions,
    endedLeases: undo.endedLeases.size,
    overrides: flags,
    isApplied: apply,
  };
  if (!json) await printLines(planLines(report));
  const overtaken = apply ? await undo.apply(actions) : [];
  await printLines(json ? [undoJson(report)] : resultLines(report, overtaken));
  if (apply) requireNoRefusal(actions);
}

/** Narrows a selection to a namespace's deletion, or to the times that the history has. */
async function withinHistory(
  given: Selection,
  namespace: string | undefined,
  { timelines, workspace }: HistoryInput,
): Promise<Selection> {
  if (namespace !== undefined) {
    const revisions = await findDeletion(timelines, namespace, given, workspace);
    // A deletion begins with puts that mark the objects. With the marks, they would be deleted again.
    return { ...given, revisions, times: undefined, onlyDeletes: false };
  }
  const from = await earliestTime(timelines, given.times);
  return from === undefined ? given : { ...given, times: { ...ALWAYS, ...given.times, from } };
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
