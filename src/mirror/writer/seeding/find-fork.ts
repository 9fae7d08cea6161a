import type { ByteString } from '../../../base/model/bytes.ts';
import type { StateReader } from '../../../base/model/changes.ts';
import { yieldTurn } from '../../../base/util/yield-turn.ts';
import { type ForkBounds, ForkSearch, isSameWrite } from '../../../old-source/conflicts/fork.ts';

const PAGE_KEYS = 2_000;

export type ReplicatedState = Pick<StateReader, 'revision' | 'getKey' | 'scanKeys'>;

/**
 * Compares the source's data with an earlier copy of it. The standby numbers its own revisions, so only
 * that copy shows which of the source's writes it had received.
 *
 * @param reached the source's revision that the standby has reached
 */
export async function findFork(
  replicated: ReplicatedState | undefined,
  data: Pick<StateReader, 'revision' | 'getKey'>,
  reached: number,
): Promise<ForkBounds> {
  const limit = Math.min(reached, data.revision);
  const unknown = { earliest: 0, latest: limit };
  if (replicated === undefined || limit === 0) return unknown;
  const search = new ForkSearch(replicated.revision);
  for (let start: ByteString | undefined = '' as ByteString; start !== undefined;) {
    start = comparePage(replicated, data, start, search);
    await yieldTurn();
  }
  // A copy at another revision than the standby's may have been made after the source was restored.
  return replicated.revision === reached || search.hasDiverged ? search.bounds(limit) : unknown;
}

/** Returns the start of the next page. A store's cursor must not stay open across an await. */
function comparePage(
  replicated: ReplicatedState,
  data: Pick<StateReader, 'getKey'>,
  start: ByteString,
  search: ForkSearch,
): ByteString | undefined {
  let count = 0;
  for (const [key, saved] of replicated.scanKeys(start, undefined)) {
    if (count === PAGE_KEYS) return key;
    count += 1;
    const live = data.getKey(key);
    if (live === undefined) continue;
    if (isSameWrite(saved, live) && Buffer.compare(saved.value, live.value) === 0)
      search.addShared(live.modRevision);
    else search.addDifferent(saved, live);
  }
  return undefined;
}
