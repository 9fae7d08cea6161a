import { join } from 'node:path';
import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { isKubernetes } from '../../history/kubernetes.ts';
import type { KeyTest } from '../../history/selection.ts';
import { objectFieldsOf, type PlannedKey, type UndoPlan } from '../../history/undo/plan.ts';
import type { ValueFile } from '../../history/undo/value-file.ts';
import { SNAPSHOT_FILE } from '../../storage/saves/summary.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import type { Change } from '../change.ts';
import { isWholeSnapshot, readChanges, type Save } from './folder.ts';
import { addLaterWrites } from './later-writes.ts';
import type { Primary } from './primary.ts';
import { readReplacedKeys, readReplacedSnapshot, type Scope } from './replaced-data.ts';
import { addKeysAtForkAfterRestore } from './restored-source.ts';
import { readLostWrites, type SavedKey, type SavedKeys } from './saved-keys.ts';
import { contentOf, isSame, verdictOf } from './verdict.ts';
import { isWrittenByBoth } from './written-by-both.ts';

const BOTH = 'both primaries wrote it';
const MAYBE_DELETED =
  'only possibly, because the key is either new or one that the primary has deleted';
const UNKNOWN = 'the primary may have written it too';

export interface PutBackOptions {
  readonly save: Save;
  readonly primary: Primary;
  readonly scope: Scope;
  /** Takes a key's name at the primary. */
  readonly isSelected: KeyTest;
  /** The save's `primary_revision`, if it is valid at this cluster. */
  readonly primaryRevision: number | undefined;
  /** True if the saved cluster and the primary had the same revisions until they parted. */
  readonly isReplica?: boolean;
  /** See `addLaterWrites`. */
  readonly openRevision: number | undefined;
  readonly values: ValueFile;
}

export interface PutBackPlan extends UndoPlan, Pick<SavedKeys, 'outOfScope'> {
  /** Why a missing key may have been deleted by a client of the primary after all. */
  readonly blindSpot: string | undefined;
  /** The number of keys that were left out: see `isNewAtPrimary`. */
  readonly newKeys: number;
}

/** Plans to give each key its saved state, as if the primary's present one were a bad write. */
export async function planPutBack(options: PutBackOptions): Promise<PutBackPlan> {
  const { save, primary, isSelected, openRevision, values } = options;
  const found = await readKeys(options);
  const { keys, forkRevision, outOfScope } = found;
  const [example] = keys.keys();
  for (const key of keys.keys()) if (!isSelected(key)) keys.delete(key);
  if (example !== undefined && keys.size === 0) {
    const text = `the selection matches none of the saved writes. Use the keys' names at the primary, such as ${JSON.stringify(example)}`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const newKeys = [...keys].filter(([, each]) => isNewAtPrimary(each, forkRevision, save.kind));
  for (const [key] of newKeys) keys.delete(key);
  for (const [key, each] of keys)
    if (isOnlyOutdated(each, forkRevision, save.kind)) keys.delete(key);
  const blindSpot = await addLaterWrites(found, primary, openRevision);
  const puts = await keepValues(keys, options);
  const planned = [...keys]
    .sort(([, a], [, b]) => a.order - b.order)
    .map(([key, each]): PlannedKey => {
      const put = puts.get(key);
      if (each.saved !== undefined && put === undefined)
        throw new SyncerError('HISTORY_DAMAGED', `${save.folder} changed while it was being read`);
      return {
        key,
        before: put?.before,
        after: each.live,
        isKubernetes: put?.isKubernetes ?? isKubernetes(key, undefined),
        laterRevision: 0,
        ...objectionTo(each, forkRevision, save.kind),
      };
    });
  const oldValue = values.read.bind(values);
  return {
    keys: planned,
    oldValue,
    leaseTtls: new Map(),
    outOfScope,
    blindSpot,
    newKeys: newKeys.length,
  };
}

/** The service saves a key's absence too, which is no delete if the standby may never have had it. */
function isNewAtPrimary(
  { saved, live }: SavedKey,
  forkRevision: number | undefined,
  kind: Save['kind'],
): boolean {
  if (kind === 'failback' || saved !== undefined || live === undefined) return false;
  return forkRevision !== undefined && live.createRevision > forkRevision;
}

/** The service saves a key even if only the primary has written it since the fork. That is no lost write. */
function isOnlyOutdated(
  { revision, live }: SavedKey,
  forkRevision: number | undefined,
  kind: Save['kind'],
): boolean {
  if (kind === 'failback' || live === undefined || forkRevision === undefined) return false;
  return revision > 0 && revision <= forkRevision && live.modRevision > forkRevision;
}

/** Says why the saved state must not simply be written. Pure. */
export function objectionTo(
  key: SavedKey,
  forkRevision: number | undefined,
  kind: Save['kind'],
): Pick<PlannedKey, 'obstacle' | 'conflict'> {
  // In the service's saves, the fork is an estimate, so either write may be from before it.
  const written = kind === 'failback' ? BOTH : UNKNOWN;
  if (key.isLeased || (key.live?.lease ?? 0n) !== 0n) {
    const reason = isWrittenByBoth(key, forkRevision) ? written : undefined;
    return { obstacle: { action: 'leased', reason } };
  }
  const verdict = verdictOf(key, forkRevision);
  if (verdict === 'written') return { conflict: written };
  // The service saves a standby because its primary lacks such keys, and a restore compacts.
  const isPresumedLost = kind !== 'failback' && key.live === undefined;
  if (verdict === 'untouched' || isPresumedLost) return {};
  return { conflict: key.live === undefined ? MAYBE_DELETED : UNKNOWN };
}

async function readKeys(options: PutBackOptions): Promise<SavedKeys> {
  const { save, primary, scope, primaryRevision, isReplica } = options;
  if (save.kind !== 'failback') {
    const read = isWholeSnapshot(save) ? readReplacedSnapshot : readReplacedKeys;
    return await read(save, primary, scope, primaryRevision);
  }
  const lost = await readLostWrites(save, primary, primaryRevision);
  if (isReplica && save.common_revision === 0)
    await addKeysAtForkAfterRestore(lost, save, options, primaryRevision);
  return lost;
}

type Put = Pick<PlannedKey, 'before' | 'isKubernetes'>;

/** Reads the save once more, and copies only the values that the plan needs. */
async function keepValues(
  keys: ReadonlyMap<ByteString, SavedKey>,
  { save, primary, values }: PutBackOptions,
): Promise<Map<ByteString, Put>> {
  const puts = new Map<ByteString, Put>();
  const changes = isWholeSnapshot(save) ? snapshotRows(save) : readChanges(save);
  for await (const { key, revision, value, lease = 0n } of changes) {
    primary.signal.throwIfAborted();
    const name = primary.nameOf(key);
    if (name === undefined || value === undefined || puts.has(name)) continue;
    const each = keys.get(name);
    if (each === undefined || !isSame(each.saved, contentOf({ value, lease }))) continue;
    const record = {
      createRevision: each.order,
      modRevision: revision,
      lease,
      isMarked: undefined,
    };
    const before = { ...record, ...objectFieldsOf(name, value), ...(await values.append(value)) };
    puts.set(name, { before, isKubernetes: isKubernetes(name, value) });
  }
  await values.end();
  return puts;
}

async function* snapshotRows({ folder }: Save): AsyncGenerator<Change> {
  await using snapshot = await SnapshotFile.open(join(folder, SNAPSHOT_FILE), 'known');
  for await (const rows of snapshot.rows('descending', 'copying the saved values'))
    for (const { key, revision, record } of rows)
      yield { key, revision, value: record && Buffer.from(record.value), lease: record?.lease };
}
