import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { required } from '../../base/util/required.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { DEFAULT_ROOT } from '../../history/kubernetes.ts';
import { snapshotTimeline } from '../../history/replay/raw-timeline.ts';
import type { Timeline } from '../../history/replay/timeline.ts';
import type { Interval, Selection } from '../../history/selection.ts';
import { planFromBackup } from '../../history/undo/backup.ts';
import { findDeletion } from '../../history/undo/namespace.ts';
import { RevertPlan } from '../../history/undo/plan.ts';
import { findScope, type Scope } from '../../history/undo/scope.ts';
import { findSpan } from '../../history/undo/span.ts';
import type { LiveCluster } from '../pair/live-cluster.ts';
import { planFromCluster } from '../pair/recent-writes.ts';
import {
  checkpointKeysOf,
  findMapping,
  formerNamesOf,
  isOwnKey,
  type Mapping,
} from '../pair/undo-mapping.ts';
import { endpointsOf } from './flags.ts';
import { type HistoryInput, isRecordedFrom } from './input.ts';
import type { Origin } from './origin.ts';
import { choosesWrites, selectionOf } from './selection.ts';
import type { UndoFlags } from './undo-flags.ts';

/* Reads the plan of an undo from a backup's keys, or else from the selected writes. */

export interface UndoInput extends HistoryInput {
  readonly flags: UndoFlags;
  readonly cluster: LiveCluster;
  readonly client: EtcdClient;
}

export interface Planned {
  readonly plan: RevertPlan;
  /** The flags' selection, and the one that was planned. */
  readonly given: Selection;
  readonly scope: Scope;
  /** The timelines in which the plan begins and ends. */
  readonly first: Timeline;
  readonly last: Timeline;
  readonly nameOf: Mapping;
  /** A plan may come from a backup or from the cluster, instead of the input's timelines. */
  readonly origin: Origin;
  /** Set if the plan puts back a backup's keys. */
  readonly backup?: { readonly path: string; readonly deletedBefore: number };
}

/** Returns the backup whose keys the flags select, if they say nothing about the writes to undo. */
export function backupOf(flags: UndoFlags): string | undefined {
  return choosesWrites(flags) || flags.fromWal !== undefined ? undefined : flags.snapshot;
}

/** The caller disposes of the plan. */
export async function readPlan(input: UndoInput): Promise<Planned> {
  const { flags, timelines, cluster, client, context } = input;
  const { namespace, root = DEFAULT_ROOT, deletionBegan, allowCluster } = flags;
  const given = selectionFor(input, eitherName(input));
  const deletion =
    namespace === undefined
      ? undefined
      : await findDeletion({ ...input, deletionBegan }, root, namespace, given);
  const fromBackup = await readBackup(input, given, deletion);
  if (fromBackup !== undefined) return fromBackup;

  const scope = await findScope({ ...input, given, namespace, deletion });
  const span = await findSpan(timelines, scope.selection);
  const first = required(span[0], 'a timeline').timeline;
  const last = required(span.at(-1), 'a timeline').timeline;
  const nameOf = findMapping(context.config, cluster, last, allowCluster);
  const options = {
    ...input,
    span,
    selection: { ...scope.selection, isSelected: selectionFor(input, nameOf).isSelected },
    nameOf,
    checkpointKeys: checkpointKeysOf(context.config, cluster),
    deletionBegan: deletionBegan ?? deletion?.from,
  };
  // Other endpoints may lead to a restored cluster with the same ID, and other writes.
  const isRecorded =
    !endpointsOf(flags) && span.every(part => isRecordedFrom(cluster, part.timeline));
  const mayAsk = isRecorded && flags.endedLeases !== 'regrant';
  const recent = mayAsk ? await planFromCluster(client, cluster, options) : undefined;
  const plan = recent ?? (await RevertPlan.read(options));
  const origin: Origin = recent ? { kind: 'cluster' } : input.origin;
  return { plan, origin, given, scope, first, last, nameOf };
}

/**
 * Returns undefined without a backup, if it has only the deletes of the selected keys, or if their
 * namespace's deletion ended after it.
 */
async function readBackup(
  input: UndoInput,
  given: Selection,
  deletion: Interval | undefined,
): Promise<Planned | undefined> {
  const { flags, timelines, cluster, context, workspace } = input;
  if (input.givenBackup === undefined || backupOf(flags) === undefined) return undefined;
  const { name: path } = input.givenBackup;
  const backup = await snapshotTimeline(input.givenBackup.path);
  if (deletion !== undefined && deletion.to > (backup.rowsUpTo ?? 0)) return undefined;
  // Unlike the file itself, a log that continues it names its cluster.
  const first = required(timelines[0], 'a timeline');
  const nameOf = findMapping(context.config, cluster, first, flags.allowCluster);
  const selection = selectionFor(input, nameOf);
  const options = { selection, nameOf, deletionBegan: flags.deletionBegan, workspace };
  const { plan, deletedBefore } = await planFromBackup(backup, options);
  if (plan.revisions === undefined) {
    await plan[Symbol.asyncDispose]();
    if (deletedBefore > 0 || deletion !== undefined) return undefined;
    throw new SyncerError('HISTORY_NOT_RESTORED', `${path} has none of the selected keys`);
  }
  const scope = { selection, isInferred: false };
  const origin: Origin = { kind: 'snapshot', path };
  return {
    plan,
    origin,
    given,
    scope,
    first,
    last: first,
    nameOf,
    backup: { path, deletedBefore },
  };
}

/** @param nameOf returns a written key's name in the cluster, by which it can be selected too */
export function selectionFor(
  { flags, context: { config }, cluster }: Pick<UndoInput, 'flags' | 'context' | 'cluster'>,
  nameOf: Mapping = key => key,
): Selection {
  const formerNameOf = formerNamesOf(config, cluster);
  const otherNameOf: Mapping = key => {
    const name = nameOf(key) ?? key;
    return name === key ? formerNameOf(key) : name;
  };
  const { isSelected = () => true, ...selection } = selectionOf(flags, otherNameOf);
  return {
    ...selection,
    // These are never undone, so they must not count as keys that failed to come back.
    isSelected: key => !isOwnKey(config, key) && isSelected(key),
    withMarks: true,
    infersDeletes: flags.deletes === true && flags.snapshot !== undefined,
  };
}

/** Filters also take a key's name in a mirror, which depends on the timeline that has the writes. */
function eitherName({ flags, context, timelines, cluster }: UndoInput): Mapping {
  const mappings = timelines.flatMap(timeline => {
    try {
      return findMapping(context.config, cluster, timeline, flags.allowCluster);
    } catch (error) {
      // The refusal is repeated if the plan needs this timeline.
      if (toSyncerError(error).code === 'HISTORY_OTHER_CLUSTER') return [];
      throw error;
    }
  });
  return key => mappings.map(map => map(key)).find(name => name && name !== key);
}
