import { resolve } from 'node:path';
import { SyncerError } from '../../base/errors/errors.ts';
import { limitHeapGrowth } from '../../base/util/heap.ts';
import { printable } from '../../base/util/printable.ts';
import { formatCountOf } from '../../base/util/units.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import { contextOf } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { inNamespace } from '../../history/kubernetes.ts';
import { Workspace } from '../../history/replay/workspace.ts';
import { isWrite, type KeyAction } from '../../history/undo/decide.ts';
import { LiveObjects } from '../../history/undo/live-objects.ts';
import type { PlannedKey } from '../../history/undo/plan.ts';
import { Undo } from '../../history/undo/undo.ts';
import { ValueFile } from '../../history/undo/value-file.ts';
import { openSave, type Save } from '../../old-source/conflicts/folder.ts';
import { type PutBackPlan, planPutBack } from '../../undo-saved/plan.ts';
import { defaultWorkDir } from '../options/backup.ts';
import { currentConfigOf } from '../options/load-config.ts';
import { describeCluster, findCluster, namesCluster } from '../pair/live-cluster.ts';
import { findTarget } from '../pair/saved-target.ts';
import { printChange, type Reported } from '../terminal/change.ts';
import { cleanUpSignal, printLines, stderrLogger } from '../terminal/command-io.ts';
import { wrapLines } from '../terminal/print.ts';
import { readableJson } from '../terminal/readable.ts';
import type { CommandLine } from './command-line.ts';
import { downloadCluster } from './download.ts';
import { endpointsOf } from './flags.ts';
import { hasSelection, lockTestOf, selectionOf } from './selection.ts';
import { describeSkipped, requireWritten } from './undo-coverage.ts';
import type { UndoFlags } from './undo-flags.ts';
import { describeKey, objectWarnings, outcomeFields, resultLines } from './undo-report.ts';

const MIXED =
  "the save cannot tell production writes from those of a rehearsal's test, so name the keys to put back with --key, --prefix or --match";

/** Runs `undo --saved`, which needs neither a history nor the service. */
export async function undoSaved(
  folder: string,
  flags: UndoFlags,
  line: CommandLine,
): Promise<Reported> {
  limitHeapGrowth();
  const { apply = false, json, allowCluster: allowedId } = flags;
  const config = await currentConfigOf(flags);
  const logger = stderrLogger(config);
  const save = await openSave(resolve(folder));
  const lacksKeyNames = save.needsKeyNames === true && !hasSelection(flags);
  if (apply && lacksKeyNames)
    throw new SyncerError(
      'CONFIG_INVALID',
      `${MIXED}. Without --apply, this command lists them all`,
    );
  // A ZooKeeper ensemble has no keys to compare with, but its copy does.
  const copy =
    config.source === 'zookeeper' && namesCluster(config) ? config.destEndpoints : undefined;
  const cluster = await findCluster(contextOf(config, logger), endpointsOf(flags) ?? copy);
  using client = await sourceCluster(cluster.context).connect({ clusterId: cluster.clusterId });
  const found = await findTarget({ config, cluster, client, save, allowedId });
  const { nameOf, scope, permit, ...target } = found;
  const objection = permit instanceof SyncerError ? permit : undefined;
  if (apply && objection !== undefined) throw objection;
  const signal = cleanUpSignal();
  using workspace = await Workspace.create({
    parent: flags.workDir ?? (await defaultWorkDir(config)),
    historyRoot: config.dataDir.timelines,
    signal,
  });
  await using values = await ValueFile.create(workspace);
  let downloading: Promise<string> | undefined;
  const download = (): Promise<string> => {
    downloading ??= downloadCluster(cluster, workspace.dir, workspace);
    return downloading;
  };
  const primary = { client, scope, nameOf, download, signal };
  const withLeased = flags.endedLeases !== undefined;
  const { namespace, ...keyFlags } = flags;
  const { isSelected = () => true } = selectionOf(keyFlags);
  const whole = await planPutBack({ ...target, save, primary, isSelected, withLeased, values });
  const plan = namespace === undefined ? whole : await withinNamespace(whole, namespace, client);

  const isLock = lockTestOf(flags);
  const undo = new Undo({
    client,
    plan,
    overrides: flags,
    isLock,
    minRevision: 0,
    workspace,
    logger,
  });
  const actions = await undo.check();
  if (flags.overwriteChanged !== true) skipOvertaken(actions, plan);
  const warnings = [
    ...warningsOf(save, plan, actions),
    ...objectWarnings(actions, undo),
    ...(objection ? [`this plan cannot be carried out, because ${objection.message}`] : []),
  ];
  const planLines = [
    `Plan to put back the writes saved in ${printable(save.folder)}, in ${describeCluster(cluster)}:`,
    ...actions.map(describeKey),
    ...warnings.map(text => `Warning: ${printable(text)}.`),
  ];
  if (!json) await printLines(wrapLines(planLines, process.stdout));
  const overtaken =
    apply && !(permit instanceof SyncerError) ? await undo.apply(permit, actions) : [];
  // A leased key that the save lacks belongs to a running client, so no saved write is missing.
  const shortfalls = describeSkipped(
    actions.filter(({ action, planned }) => action !== 'leased' || planned.before !== undefined),
  );
  const narrowed = lacksKeyNames ? line.add('--key', 'KEY') : line;
  const applyCommand = objection ? undefined : String(narrowed.without('--dry-run').set('--apply'));
  const origin = { kind: 'save', path: save.folder } as const;
  const outcome = { origin, cluster, actions, isApplied: apply, applyCommand };
  const details = { saved: save.folder, later_writes_unknown: plan.blindSpot, warnings };
  if (!json)
    await printLines(
      wrapLines(resultLines(outcome, overtaken, adviseOnSkipped(save)), process.stdout),
    );
  const result = { ...outcomeFields(outcome, shortfalls), ...details };
  const reported = printChange(flags, result, () => undefined, readableJson);
  if (apply) requireWritten(actions, shortfalls, `Their values stay in ${save.folder}`);
  return reported;
}

/** `Undo` has read the keys again, but compares only their values, which a client may have written again. */
export function skipOvertaken(
  actions: readonly KeyAction[],
  plan: Pick<PutBackPlan, 'examinedRevision'>,
): void {
  for (const each of actions)
    if (isWrite(each.action) && each.modRevision !== plan.examinedRevision(each.planned.key))
      each.action = 'changed';
}

/** A save has too few keys to show Kubernetes' prefix, so the cluster is asked. */
async function withinNamespace(
  plan: PutBackPlan,
  name: string,
  client: EtcdClient,
): Promise<PutBackPlan> {
  const objects = new LiveObjects(client, attempt => attempt());
  const keys: PlannedKey[] = [];
  for (const each of plan.keys) {
    const root = each.key.includes(`/${name}`) ? await objects.rootOf(each.key) : undefined;
    if (root !== undefined && inNamespace(root, name)(each.key)) keys.push(each);
  }
  return { ...plan, keys };
}

/** Replaces the usual advice where --overwrite-changed alone would write a backup's old values. */
export function adviseOnSkipped(save: Pick<Save, 'kind' | 'common_revision'>): string | undefined {
  if (save.kind !== 'failback' || save.common_revision > 0) return undefined;
  return "The failback ran without --common-revision, so the skipped keys may have a backup's old values. In changes.jsonl, the lost writes are those after the backup's revision. Name only their keys with --key, and add --overwrite-changed.";
}

function warningsOf(save: Save, plan: PutBackPlan, actions: readonly KeyAction[]): string[] {
  const { kind, common_revision, compacted_revision } = save;
  return [
    save.needsKeyNames === true && MIXED,
    save.rehearsal_revision !== undefined &&
      'the save is from a rehearsal, so this plan has only the writes from before it began. It lacks those that compaction has removed, including deletes',
    kind === 'failback' &&
      common_revision === 0 &&
      'the clusters had no known revision in common, so the save may be older than the primary. Keys that cannot be told from older data count as changed since',
    kind === 'catch-up' &&
      'the save is from a catch-up. Unless the primary has lost data, it has only values that clients have replaced on purpose',
    compacted_revision !== undefined &&
      `the saved cluster had compacted revision ${compacted_revision}, so its deletes up to there are not repeated`,
    !plan.hasEvidence &&
      'the save has no evidence of which keys are untouched in this cluster, so all of them count as changed since',
    plan.blindSpot !== undefined &&
      actions.some(({ action, planned }) => action !== 'undone' && planned.after === undefined) &&
      `not all later deletes are known (${plan.blindSpot}), so the missing keys count as changed since`,
    plan.newKeys > 0 &&
      `the primary keeps ${formatCountOf(plan.newKeys, 'key')} that the save lacks, and that its clients may have created since`,
    plan.outOfScope > 0 &&
      `${formatCountOf(plan.outOfScope, 'saved change')} concerned etcd-syncer's own keys, or keys that this pair does not replicate`,
  ].filter(text => text !== false);
}
