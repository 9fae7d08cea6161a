import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyRecord, StateReader } from '../../base/model/changes.ts';
import { epochOf } from '../../base/model/position.ts';
import { yieldTurn } from '../../base/util/yield-turn.ts';
import { type Answer, no, noEvidence, YES } from '../../clusters/overwrite/answer.ts';
import type { Proof } from '../../clusters/overwrite/history.ts';

const KEYS_PER_TURN = 2_000;
const BYTES_PER_TURN = 1024 * 1024;

type Row = readonly [ByteString, KeyRecord];
type Keys = Pick<StateReader, 'revision' | 'compactRevision' | 'scanKeys' | 'getKey'>;

interface Copies {
  readonly earlier: Keys;
  readonly later: Keys;
  readonly isReplicated: (key: ByteString) => boolean;
}

interface Histories extends Copies {
  /** True if `later` had this version of a key, and has not compacted it. */
  readonly laterHad: (key: ByteString, record: KeyRecord) => Promise<boolean>;
  /** The standby's, which `earlier` may lag behind. */
  readonly reachedRevision: number;
  readonly proof: Proof;
}

/**
 * Says whether the source's `later` keys continue the history of its `earlier` ones. etcd stores with
 * each key the revisions that created and last changed it, so a later key tells what it was earlier.
 * If both have the same last write, they have the same history up to it.
 */
export async function compareHistories(histories: Histories, signal: AbortSignal): Promise<Answer> {
  const { earlier, later, laterHad, reachedRevision, proof } = histories;
  const differs = no(
    `the primary's keys up to revision ${earlier.revision} differ from those that the standby received, so it has lost writes, as after --force-new-cluster`,
  );
  let commonRevision = 0;
  for await (const page of pagesOf(later, signal))
    for (const [key, record] of page) {
      if (record.createRevision > earlier.revision) continue;
      const before = earlier.getKey(key);
      if (before?.createRevision !== record.createRevision) return differs;
      const isUnchanged = record.modRevision <= earlier.revision;
      if (isUnchanged ? !isSame(before, record) : record.version <= before.version) return differs;
      if (isUnchanged) commonRevision = Math.max(commonRevision, record.modRevision);
    }
  const last = await findLastWrite(earlier, signal);
  const lastRevision = last?.[1].modRevision ?? 0;
  const hasLast = last === undefined || lastRevision <= commonRevision || (await laterHad(...last));
  if (!hasLast && lastRevision > later.compactRevision) return differs;
  const unproven = noEvidence(`the histories are only known to agree up to ${commonRevision}`);
  if (earlier.revision < reachedRevision) return unproven;
  if (hasLast) return YES;
  if (proof === 'last-write') return unproven;
  const vanished = await findVanishedKey(histories, signal);
  return vanished === undefined || (await laterHad(...vanished)) ? YES : unproven;
}

interface Trees extends Copies {
  /** The last transaction of each copy, and the standby's, which `earlier` may lag behind. */
  readonly zxids: { readonly earlier: number; readonly later: number; readonly reached: number };
}

/**
 * The same for ZooKeeper, whose source has already refused a tree that contradicts the earlier one.
 * What remains is to tell a node that was deleted from one that a restore has lost.
 */
export async function compareTrees(trees: Trees, signal: AbortSignal): Promise<Answer> {
  const { earlier, later, reached } = trees.zxids;
  // A restore restarts the servers, which then begin another epoch. A standalone server stays in epoch 0.
  if (epochOf(later) === epochOf(reached) && epochOf(later) > 0) return YES;
  if (earlier < reached)
    return noEvidence(
      'the ensemble may have been restored, and the data directory lacks the last replicated writes to compare it with',
    );
  if ((await findVanishedKey(trees, signal)) === undefined) return YES;
  return noEvidence(
    'the newest replicated nodes have vanished, so the ensemble may have been restored, unless a client has deleted them',
  );
}

/**
 * Returns the newest key that `later` lacks, unless both copies share a write that is at least as new
 * as its creation. A source loses only its newest writes, so a client has deleted any older key.
 * Leased keys are skipped, because they vanish by themselves.
 */
async function findVanishedKey(
  { earlier, later, isReplicated }: Copies,
  signal: AbortSignal,
): Promise<Row | undefined> {
  let sharedRevision = 0;
  let newest: Row | undefined;
  for await (const page of pagesOf(earlier, signal))
    for (const row of page) {
      const [key, record] = row;
      const after = later.getKey(key);
      if (after !== undefined)
        sharedRevision = Math.max(sharedRevision, lastSharedRevision(record, after));
      else if (record.lease === 0n && isReplicated(key))
        newest = record.createRevision > (newest?.[1].createRevision ?? 0) ? row : newest;
    }
  return newest !== undefined && newest[1].createRevision > sharedRevision ? newest : undefined;
}

function lastSharedRevision(before: KeyRecord, after: KeyRecord): number {
  if (isSame(before, after)) return before.modRevision;
  return before.createRevision === after.createRevision ? before.createRevision : 0;
}

/** Skips leased keys, which are gone within their TTL anyway. */
async function findLastWrite(keys: Keys, signal: AbortSignal): Promise<Row | undefined> {
  let last: Row | undefined;
  for await (const page of pagesOf(keys, signal))
    for (const row of page)
      if (row[1].lease === 0n && row[1].modRevision > (last?.[1].modRevision ?? 0)) last = row;
  return last;
}

function isSame(a: KeyRecord, b: KeyRecord): boolean {
  return a.modRevision === b.modRevision && Buffer.compare(a.value, b.value) === 0;
}

/** Reads each page synchronously, because a store's cursor must not stay open across a turn. */
async function* pagesOf(keys: Keys, signal: AbortSignal): AsyncGenerator<readonly Row[]> {
  for (let start = '' as ByteString; ; await yieldTurn()) {
    signal.throwIfAborted();
    const page: Row[] = [];
    let bytes = 0;
    for (const row of keys.scanKeys(start, undefined)) {
      bytes += row[1].value.length;
      if (page.push(row) === KEYS_PER_TURN || bytes >= BYTES_PER_TURN) break;
    }
    const last = page.at(-1);
    if (last === undefined) return;
    yield page;
    start = `${last[0]}\0` as ByteString;
  }
}
