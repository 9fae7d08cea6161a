import type { Command } from 'commander';
import { formatEntries } from '../../base/util/units.ts';
import { isKubernetes } from '../../history/kubernetes.ts';
import { type ListItem, listHistory } from '../../history/list.ts';
import type { Timeline } from '../../history/replay/timeline.ts';
import { ALWAYS } from '../../history/selection.ts';
import { namesCluster } from '../pair/live-cluster.ts';
import { printLines, printNote } from '../terminal/command-io.ts';
import { print } from '../terminal/print.ts';
import { adviseArchive } from './archive-input.ts';
import { CommandLine } from './command-line.ts';
import { addConnectionOptions } from './connection.ts';
import { addInputFlags, type InputFlags } from './flags.ts';
import { type HistoryInput, warnOfLaterWrites, withHistory } from './input.ts';
import { printRawValue, type RawChoice, rawOption } from './raw.ts';
import { describeUnsearched, jsonLines, type ListStyle, textLines } from './report.ts';
import {
  addSelectionFlags,
  hasSelection,
  type SelectionFlags,
  selectionOf,
  withFixedTimes,
  withRoot,
} from './selection.ts';

interface HistoryFlags extends InputFlags, SelectionFlags, ListStyle {
  readonly raw?: RawChoice;
}

const RECENT_MS = 3_600_000;
const KUBERNETES_AUTHORS =
  "the API server makes all of Kubernetes' writes, so only its audit log knows their authors";

const EXAMPLES = `
Examples:
  etcd-syncer history --from-cluster --endpoints=10.0.0.1:2379 --deletes
  etcd-syncer history --data-dir=/var/lib/etcd-syncer --since=1h --user=deploy --values
  etcd-syncer history --snapshot=backup.db --key=/app/config --revisions=4711 --raw=previous`;

export function historyCommand(parent: Command): void {
  const command = addSelectionFlags(parent.command('history'))
    .option('--values', 'also print the values that were written, overwritten or deleted')
    .addOption(rawOption())
    .option('--all-keys', 'print every key of a large request; --json always does')
    .option('--json', 'print one JSON object per line; the last has the type "end"');
  addConnectionOptions(addInputFlags(command), 'history')
    .addHelpText('after', EXAMPLES)
    .action((flags: HistoryFlags) => {
      const { from, to } = selectionOf(flags).revisions ?? ALWAYS;
      const needs = { firstRevision: from, revision: to };
      const line = CommandLine.of(command);
      return withHistory(flags, input => printHistory(flags, line, input), needs);
    });
}

/** Without a selection, all of an archive would be downloaded. */
function withRecentStart(flags: HistoryFlags, timelines: readonly Timeline[]): HistoryFlags {
  const { isArchived, endMs = 0 } = timelines.at(-1) ?? {};
  const [since, startMs] = [endMs - RECENT_MS, timelines[0]?.start.timeMs ?? 0];
  if (!isArchived || hasSelection(flags) || since <= startMs) return flags;
  printNote(`listing the archive's last hour. For earlier writes, add --since or --revisions`);
  return { ...flags, since };
}

async function printHistory(
  flags: HistoryFlags,
  line: CommandLine,
  input: HistoryInput,
): Promise<void> {
  const { timelines, workspace } = input;
  const selection = selectionOf(await withRoot(withRecentStart(flags, timelines), input));
  const items = listHistory(timelines, selection, workspace);
  if (flags.raw) return await printRawValue(items, flags.raw);
  const linesOf = flags.json ? jsonLines : textLines;
  let entries = 0;
  let hasWrites = false;
  let hasKubernetes = flags.namespace !== undefined;
  let end: Extract<ListItem, { kind: 'end' }> | undefined;
  for await (const item of items) {
    if (item.kind === 'entry') entries += 1;
    hasWrites ||= item.kind === 'entry' && item.writes.length > 0;
    hasKubernetes ||=
      item.kind === 'entry' &&
      item.writes.some(({ key, record }) => isKubernetes(key, record?.value));
    if (item.kind === 'end') end = item;
    await printLines(linesOf(item, flags));
  }
  const unsearched = describeUnsearched(timelines, selection);
  for (const warning of unsearched) print(process.stderr, `warning: ${warning}\n`);
  const advice = input.origin.kind === 'history' && adviseArchive(input.context.config);
  if (advice && unsearched.length > 0) printNote(advice);
  warnOfLaterWrites(input, end, flags.until);
  await printLines([
    flags.json
      ? JSON.stringify({ type: 'end', entries, input: input.origin })
      : `${formatEntries(entries)} listed.`,
  ]);
  if (hasKubernetes && !flags.json) printNote(KUBERNETES_AUTHORS);
  const knowsCluster = input.cluster !== undefined || namesCluster(input.context.config);
  if (hasWrites && knowsCluster && !flags.json && hasSelection(flags)) {
    const undo = withFixedTimes(line, flags).forCommand('undo').without('--values', '--all-keys');
    print(process.stderr, `To plan the undo of these writes:\n  ${undo}\n`);
  }
}
