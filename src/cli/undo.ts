import { type Command, InvalidArgumentError, Option } from 'commander';
import { SyncerError } from '../base/errors/errors.ts';
import { type Context, contextOf } from '../config/context.ts';
import { openSourceClient } from '../config/source-client.ts';
import { endpoint, list } from '../config/values.ts';
import { toId } from '../etcd/client/int64.ts';
import { tryEachEndpoint } from '../etcd/client/try-each-endpoint.ts';
import type { Interval } from '../history/selection.ts';
import { timelineFor, UndoPlan } from '../history/undo/plan.ts';
import { Undo } from '../history/undo/undo.ts';
import { printLines, stderrLogger } from './command-io.ts';
import { addOptions, parseClusterId } from './command-options.ts';
import {
  addInputFlags,
  addKeyFlags,
  type InputFlags,
  type KeyFlags,
  parseRevisions,
  selectedKeys,
} from './history-flags.ts';
import { type HistoryInput, withHistory } from './history-input.ts';
import { planLines, resultLines, undoJson } from './undo-report.ts';

interface UndoFlags extends InputFlags, KeyFlags {
  readonly revisions: Interval;
  readonly endpoints: string;
  readonly allowCluster?: bigint;
  readonly apply?: boolean;
}

const EXAMPLES = `
Examples:
  etcd-syncer undo --data-dir=/var/lib/etcd-syncer --revisions=4711 --endpoints=10.0.0.1:2379
  etcd-syncer undo --config=config.yaml --revisions=4711..5002 --prefix=/app/ --endpoints=10.0.0.1:2379 --apply`;

export function undoCommand(parent: Command): void {
  const command = parent
    .command('undo')
    .description(
      'take back the writes of some revisions in the live cluster; only plans without --apply',
    )
    .requiredOption('--revisions <range>', 'the revisions to undo: A..B or A', parseClosedRange)
    // There is no default, because after a promotion --source-endpoints names the wrong cluster.
    .requiredOption('--endpoints <urls>', 'client URLs of the cluster that clients use now')
    .option('--apply', 'write the keys; one that has changed since is left alone')
    .addOption(new Option('--dry-run', 'only print the plan (the default)').conflicts('apply'))
    .option(
      '--allow-cluster <id>',
      'accept this cluster ID, in hex, as the successor of the cluster that made the writes',
      parseClusterId,
    )
    .option('--json', 'print a JSON object');
  addOptions(addInputFlags(addKeyFlags(command)), 'undo')
    .addHelpText('after', EXAMPLES)
    .action((flags: UndoFlags) => withHistory(flags, input => runUndo(flags, input)));
}

async function runUndo(flags: UndoFlags, input: HistoryInput): Promise<void> {
  const { config, timelines, workspace, bar } = input;
  const { revisions, allowCluster, apply = false, json } = flags;
  const logger = stderrLogger(config);
  const context = contextOf(config, logger);
  const endpoints = endpointsOf(flags);
  const timeline = timelineFor(timelines, revisions);
  const clusterId = allowCluster ?? timeline.clusterId;
  await requireCluster(context, endpoints, clusterId);

  const selection = { revisions, isSelected: selectedKeys(flags) };
  await using plan = await UndoPlan.read(timelines, selection, workspace);
  using client = await openSourceClient(context, { endpoints, clusterId });
  const minRevision = allowCluster === undefined ? revisions.to : 0;
  const undo = new Undo({ client, plan, minRevision, workspace, logger });
  const actions = await undo.check();
  const report = { clusterId, timeline: timeline.id, revisions, plan, actions, isApplied: apply };
  const print = async (lines: Iterable<string>): Promise<void> => {
    workspace.progress = undefined;
    bar.erase();
    await printLines(lines);
  };
  if (!json) await print(planLines(report));
  const overtaken = apply ? await undo.apply(actions) : [];
  await print(json ? [undoJson(report)] : resultLines(report, overtaken));
}

/** Fails before the replay, which can take minutes. The client checks every later read too. */
async function requireCluster(
  context: Context,
  endpoints: readonly string[],
  expected: bigint,
): Promise<void> {
  using client = await openSourceClient(context, { endpoints });
  const { header } = await tryEachEndpoint(endpoints, () => client.memberList());
  const [found, wanted] = [toId(header?.cluster_id), expected].map(id => id.toString(16));
  if (found === wanted || found === '0') return;
  const text = `${client.endpoint} belongs to cluster ${found}, not to ${wanted}. If it has taken that cluster's place in a switchover or failover, add --allow-cluster=${found}`;
  throw new SyncerError('HISTORY_OTHER_CLUSTER', text);
}

/** Not a parser for commander, whose message would repeat a URL with a password in it. */
function endpointsOf({ endpoints }: UndoFlags): readonly string[] {
  const parsed = list(endpoint).safeParse(endpoints.split(','));
  if (parsed.success) return parsed.data;
  throw new SyncerError('CONFIG_INVALID', `--endpoints ${parsed.error.issues[0]?.message}`);
}

/** With an open end, a repeated undo would include its own writes and everything else since. */
function parseClosedRange(text: string, previous?: Interval): Interval {
  const revisions = parseRevisions(text, previous);
  if (revisions.from > 0 && Number.isFinite(revisions.to)) return revisions;
  throw new InvalidArgumentError('must name both ends, as in 4711..5002.');
}
