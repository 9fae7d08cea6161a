import { SyncerError } from '../../base/errors/errors.ts';
import { listHistory } from '../../history/list.ts';
import { ALWAYS } from '../../history/selection.ts';
import { isOriginOf } from '../pair/live-cluster.ts';
import { isOwnKey } from '../pair/undo-mapping.ts';
import { printLines, printNote } from '../terminal/command-io.ts';
import { type HistoryInput, withHistory } from './input.ts';
import { textLines } from './report.ts';
import type { UndoFlags } from './undo-flags.ts';

const RECENT_REVISIONS = 10;

const SELECT =
  'Select the writes to take back with --revisions, --since, --deletes, --key, --prefix or --namespace. `etcd-syncer history` lists them all';
const END_REHEARSAL = '`etcd-syncer rehearse --end`';

/**
 * Answers `undo` without a selection with the latest writes and CONFIG_INVALID. It makes no plan,
 * since that would revert everything, and the operator may have meant to end a rehearsal.
 */
export async function refuseWithoutSelection(flags: UndoFlags): Promise<never> {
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
