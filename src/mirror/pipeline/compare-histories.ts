import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyRecord, StateReader } from '../../base/model/changes.ts';
import { yieldTurn } from '../../base/util/yield-turn.ts';
import { type Answer, no, noEvidence, YES } from '../../clusters/overwrite/answer.ts';

const KEYS_PER_TURN = 2_000;
const BYTES_PER_TURN = 1024 * 1024;

type Row = readonly [ByteString, KeyRecord];
type Keys = Pick<StateReader, 'revision' | 'scanKeys' | 'getKey'>;

interface Histories {
  readonly earlier: Keys;
  readonly later: Keys;
  /** True if `later` had this version of a key, and has not compacted it. */
  readonly laterHad: (key: ByteString, record: KeyRecord) => Promise<boolean>;
  /** The standby's, which `earlier` may lag behind. */
  readonly reachedRevision: number;
}

/**
 * Says whether the source's `later` keys continue the history of its `earlier` ones. etcd stores with
 * each key the revisions that created and last changed it, so a later key tells what it was earlier.
 * If both have the same last write, they have the same history up to it.
 */
export async function compareHistories(
  { earlier, later, laterHad, reachedRevision }: Histories,
  signal: AbortSignal,
): Promise<Answer> {
  let commonRevision = 0;
  for await (const page of pagesOf(later, signal))
    for (const [key, record] of page) {
      if (record.createRevision > earlier.revision) continue;
      const before = earlier.getKey(key);
      const isUnchanged = record.modRevision <= earlier.revision;
      if (
        before?.createRevision !== record.createRevision ||
        (isUnchanged && !isSame(before, record))
      )
        return no(
          `the primary's keys up to revision ${earlier.revision} differ from those that the standby received, so it has lost writes, as after --force-new-cluster`,
        );
      if (isUnchanged) commonRevision = Math.max(commonRevision, record.modRevision);
    }
  const unproven = noEvidence(`the histories are only known to agree up to ${commonRevision}`);
  if (earlier.revision < reachedRevision) return unproven;
  const last = await findLastWrite(earlier, signal);
  if (last === undefined || last[1].modRevision <= commonRevision) return YES;
  return (await laterHad(...last)) ? YES : unproven;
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
