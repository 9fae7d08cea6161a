import { join } from 'node:path';
import { SyncerError } from '../base/errors/errors.ts';
import type { ByteString } from '../base/model/bytes.ts';
import { isKubernetes } from '../history/kubernetes.ts';
import type { KeyTest } from '../history/selection.ts';
import { objectFieldsOf, type PlannedKey, type UndoPlan } from '../history/undo/plan.ts';
import type { ValueFile } from '../history/undo/value-file.ts';
import { SNAPSHOT_FILE } from '../storage/saves/summary.ts';
import { SnapshotFile } from '../storage/snapshot/snapshot-file.ts';
import type { Change } from '../old-source/change.ts';
import { leaseTtlsIn } from '../storage/snapshot/snapshot-leases.ts';
import { type Inputs, readPrimaryEvidence, readSavedKeys } from './evidence.ts';
import {
  findSnapshot,
  isWholeSnapshot,
  readChanges,
  type Save,
} from '../old-source/conflicts/folder.ts';
import type { ForkBounds } from '../old-source/conflicts/fork.ts';
import type { SavedKey, SavedKeys } from '../old-source/conflicts/saved-keys.ts';
import { contentOf, isSame, type Verdict, verdictOf } from '../old-source/conflicts/verdict.ts';

const BOTH = 'both primaries wrote it';
const NO_EVIDENCE: Verdict = { is: 'unknown', reason: 'the save has no evidence about it' };

export interface PutBackOptions extends Inputs {
  /** Takes a key's name at the primary. */
  readonly isSelected: KeyTest;
  /** True if the operator has asked for the keys that have a lease. */
  readonly withLeased: boolean;
  readonly values: ValueFile;
}

export interface PutBackPlan extends UndoPlan, Pick<SavedKeys, 'outOfScope'> {
  /** False if the save cannot prove anything about this cluster. */
  readonly hasEvidence: boolean;
  /** Why a missing key may have been deleted by a client of the primary after all. */
  readonly blindSpot: string | undefined;
  /** The number of keys that were left out: see `isNewAtPrimary`. */
  readonly newKeys: number;
  /** Returns the mod revision that a key's verdict is about; 0 if it was missing. */
  readonly examinedRevision: (key: ByteString) => number;
}

/** Plans to give each key its saved state, as if the primary's present one were a bad write. */
export async function planPutBack(options: PutBackOptions): Promise<PutBackPlan> {
  const { save, primary, isComparable, isSelected, withLeased, values } = options;
  const found = await readSavedKeys(options);
  const { keys, fork, outOfScope } = found;
  const [example] = keys.keys();
  for (const key of keys.keys()) if (!isSelected(key)) keys.delete(key);
  if (example !== undefined && keys.size === 0) {
    const text = `the selection matches none of the saved writes. Use the keys' names at the primary, such as ${JSON.stringify(example)}`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  let newKeys = 0;
  for (const [key, each] of save.kind === 'failback' ? [] : keys) {
    if (isNewAtPrimary(each, fork)) newKeys += 1;
    if (isNewAtPrimary(each, fork) || isOnlyOutdated(each, fork)) keys.delete(key);
  }
  const hasEvidence = isComparable && save.evidence !== undefined;
  const evidence = hasEvidence ? await readPrimaryEvidence(found, save, primary) : undefined;
  const puts = await keepValues(keys, options);
  const planned = [...keys]
    .sort(([, a], [, b]) => a.order - b.order)
    .map(([key, each]): PlannedKey => {
      const put = puts.get(key);
      if (each.saved !== undefined && put === undefined)
        throw new SyncerError('HISTORY_DAMAGED', `${save.folder} changed while it was being read`);
      const verdict = evidence ? verdictOf(each, evidence) : NO_EVIDENCE;
      return {
        key,
        before: put?.before,
        after: each.live,
        isKubernetes: put?.isKubernetes ?? isKubernetes(key, undefined),
        laterRevision: 0,
        ...objectionTo(each, verdict, { kind: save.kind, withLeased }),
      };
    });
  return {
    keys: planned,
    oldValue: values.read.bind(values),
    leaseTtls: withLeased ? await readLeaseTtls(save) : new Map(),
    outOfScope,
    hasEvidence,
    blindSpot: evidence?.blindSpot,
    newKeys,
    examinedRevision: key => keys.get(key)?.live?.modRevision ?? 0,
  };
}

/**
 * The service saves a key's absence too, which is no delete if the standby may never have had it. If no
 * shared write is known, the plan has every key that the standby can have had.
 */
function isNewAtPrimary({ saved, live }: SavedKey, { earliest, latest }: ForkBounds): boolean {
  return saved === undefined && live !== undefined && live.createRevision > (earliest || latest);
}

/** The service saves a key even if only the primary has written it since the fork. That is no lost write. */
function isOnlyOutdated({ revision, live }: SavedKey, { earliest }: ForkBounds): boolean {
  return revision > 0 && revision <= earliest && (live?.modRevision ?? 0) > earliest;
}

/** Says why the saved state must not simply be written. Pure. */
export function objectionTo(
  { saved, live, isExpired, hasClientWrite }: SavedKey,
  verdict: Verdict,
  { kind, withLeased }: { readonly kind: Save['kind']; readonly withLeased: boolean },
): Pick<PlannedKey, 'obstacle' | 'conflict'> {
  const isBoth = verdict.is === 'written' && hasClientWrite && kind === 'failback';
  const isLeased = [saved, live].some(each => each !== undefined && each.lease !== 0n);
  // The saved cluster's leases ended because their owners had moved, so an expiry is never repeated.
  if (isExpired || (isLeased && !withLeased && !isSame(saved, live)))
    return { obstacle: { action: 'leased', reason: isBoth ? BOTH : undefined } };
  if (verdict.is === 'untouched') return {};
  if (verdict.is === 'unknown') return { conflict: `possibly, because ${verdict.reason}` };
  return { conflict: isBoth ? BOTH : 'a client has written it at the primary' };
}

async function readLeaseTtls(save: Save): Promise<Map<bigint, number>> {
  const path = findSnapshot(save);
  if (path === undefined) return new Map();
  await using snapshot = await SnapshotFile.open(path, 'known');
  return await leaseTtlsIn(snapshot);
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
