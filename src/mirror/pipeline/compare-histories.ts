import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyRecord, StateReader } from '../../base/model/changes.ts';
import { yieldTurn } from '../../base/util/yield-turn.ts';
import { type Answer, no, noEvidence, YES } from '../../clusters/overwrite/answer.ts';

const KEYS_PER_TURN = 2_000;
const BYTES_PER_TURN = 1024 * 1024;

type Keys = Pick<StateReader, 'revision' | 'scanKeys' | 'getKey'>;

/**
 * Says whether the source's `later` keys continue the history of its `earlier` ones. etcd stores with
 * each key the revisions that created and last changed it, so a later key tells what it was earlier.
 *
 * @param reachedRevision the standby's, which `earlier` may lag behind
 */
export async function compareHistories(
  earlier: Keys,
  later: Keys,
  reachedRevision: number,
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
  // A leased key is gone within its TTL anyway.
  for await (const page of pagesOf(earlier, signal))
    if (page.some(([, { modRevision, lease }]) => modRevision > commonRevision && lease === 0n))
      return unproven;
  return YES;
}

function isSame(a: KeyRecord, b: KeyRecord): boolean {
  return a.modRevision === b.modRevision && Buffer.compare(a.value, b.value) === 0;
}

/** Reads each page synchronously, because a store's cursor must not stay open across a turn. */
async function* pagesOf(
  keys: Keys,
  signal: AbortSignal,
): AsyncGenerator<readonly (readonly [ByteString, KeyRecord])[]> {
  for (let start = '' as ByteString; ; await yieldTurn()) {
    signal.throwIfAborted();
    const page: (readonly [ByteString, KeyRecord])[] = [];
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
