import { SyncerError } from '../../base/errors/errors.ts';
import { required } from '../../base/util/required.ts';
import { promotionOf } from '../../checkpoint/stage.ts';
import { listHistory } from '../../history/list.ts';
import type { Timeline } from '../../history/replay/timeline.ts';
import { ALWAYS } from '../../history/selection.ts';
import { modeOf } from '../modes.ts';
import { isOriginOf } from '../pair/live-cluster.ts';
import { printNote } from '../terminal/command-io.ts';
import type { CommandLine } from './command-line.ts';
import type { HistoryInput } from './input.ts';
import { formatRevisions, withRoot } from './selection.ts';
import type { UndoFlags } from './undo-flags.ts';
import { selectionFor } from './undo-input.ts';

/*
 * The service's history ends with a promotion. Until a failback, only the new primary has the later
 * writes, without their times. One command undoes the writes of one side, the later ones first.
 */

export interface UndoRequest {
  readonly flags: UndoFlags;
  readonly line: CommandLine;
  readonly history: HistoryInput;
  readonly split?: Split | undefined;
}

/** What is known about a selection that reaches across a promotion. */
export interface Split {
  /** The side of the promotion whose writes are planned. The later side has been searched in any case. */
  readonly planned: 'earlier' | 'later';
  /** As the operator gave it. */
  readonly given: Pick<UndoFlags, 'since' | 'until'>;
  /** False if --since or --until lies after the promotion, so that more writes may be planned than it selects. */
  readonly hasExactTimes: boolean;
  /** True if the new primary has compacted some of its own writes. */
  readonly isCompacted: boolean;
  /** Undoes the selected writes from before the promotion, if there are any and this plan has others. */
  readonly earlierCommand?: string | undefined;
}

interface Promotion {
  /** Later revisions are the clients'. */
  readonly revision: number;
  /** The old primary's last revision that was replicated. */
  readonly sourceRevision: number;
  readonly atMs: number;
}

/** Returns the request for the new primary's own revisions, if any of those are selected. */
export async function chooseSide(request: UndoRequest): Promise<UndoRequest> {
  const { flags, line, history } = request;
  const { since, until, revisions, user, timeline, fromCluster, snapshot, fromWal } = flags;
  if ((user ?? timeline ?? fromCluster ?? snapshot ?? fromWal) !== undefined) return request;
  const promotion = await findPromotion(history);
  if (promotion === undefined || (until ?? ALWAYS.to) <= promotion.atMs) return request;
  const onCluster = line.set('--from-cluster');
  if (revisions !== undefined) {
    const isOwn = revisions.from > Math.max(promotion.revision, promotion.sourceRevision);
    if (!isOwn || (since ?? until) !== undefined) return request;
    return { flags, line: onCluster, history: await readNewPrimary(history) };
  }

  const own = await readNewPrimary(history).catch((error: unknown) => {
    if (!(error instanceof SyncerError) || error.code === 'INTERRUPTED') throw error;
    printNote(`could not read them: ${error.message}`);
  });
  if (own === undefined) return request;
  const start = own.timelines.at(-1)?.start.revision ?? 0;
  const later = { from: Math.max(promotion.revision, start) + 1, to: ALWAYS.to };
  const laterFlags = { ...flags, since: undefined, until: undefined, revisions: later };
  const facts = {
    given: { since, until },
    hasExactTimes: (since ?? 0) <= promotion.atMs && until === undefined,
    isCompacted: start > promotion.revision,
  };
  if (!(await hasWrites(own, laterFlags)))
    return { ...request, split: { ...facts, planned: 'earlier' } };
  const hasEarlier =
    (since ?? 0) <= promotion.atMs && (await hasWrites(history, { ...flags, until: undefined }));
  const endMs = Math.min(promotion.atMs, history.timelines.at(-1)?.endMs ?? promotion.atMs);
  const earlier = line.without('--apply').set('--until', new Date(endMs).toISOString());
  return {
    flags: laterFlags,
    line: onCluster.without('--since', '--until').set('--revisions', formatRevisions(later)),
    history: own,
    split: { ...facts, planned: 'later', earlierCommand: hasEarlier ? String(earlier) : undefined },
  };
}

async function findPromotion({
  cluster,
  timelines,
  context: { config },
}: HistoryInput): Promise<Promotion | undefined> {
  const last: Timeline | undefined = timelines.at(-1);
  if (cluster === undefined || last?.endMs === undefined || isOriginOf(cluster, last))
    return undefined;
  const checkpoint = cluster.checkpoints.find(each => each.clusterId === last.clusterId);
  const promotionRecord = promotionOf(checkpoint);
  if (checkpoint && promotionRecord?.openRevision !== undefined)
    return {
      revision: promotionRecord.openRevision,
      sourceRevision: checkpoint.revision,
      atMs: promotionRecord.atMs,
    };
  const record = cluster.view?.records.find(
    ({ primary, standby }) => primary === cluster.clusterId && standby === last.clusterId,
  );
  if (record === undefined) return undefined;
  const revision =
    (await modeOf(config).readOpenRevision?.(config.dataDir)) ?? record.commonRevision;
  // A record's epoch is the time at which it was written.
  return revision === undefined
    ? undefined
    : { revision, sourceRevision: revision, atMs: record.epoch };
}

function readNewPrimary(history: HistoryInput): Promise<HistoryInput> {
  printNote("the history ends with the promotion, so the new primary's own revisions are read");
  return history.readCluster();
}

async function hasWrites(input: HistoryInput, flags: UndoFlags): Promise<boolean> {
  const { timelines, workspace, context } = input;
  const cluster = required(input.cluster, 'a cluster');
  const selection = selectionFor({ flags: await withRoot(flags, input), context, cluster });
  for await (const item of listHistory(timelines, selection, workspace))
    if (item.kind === 'entry' && item.writes.length > 0) return true;
  return false;
}
