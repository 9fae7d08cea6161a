import { Writer } from '../wire/cursor.ts';

/** A source that died without a word may have given out so many revisions that never came here. */
const LEAST = 1_000;
/** Members apply them in some seconds. */
const MOST = 100_000;
/** Who may do all, should auth be on; of what revision the rights were read is no matter when it is the newest. */
const ROOT = { name: 'root', authRevision: Number.MAX_SAFE_INTEGER };

/**
 * How many revisions to leave out after the loss of a source: twice what it may have given out since all it had was here.
 *
 * @param rate entries a second; undefined = not known
 * @param silentSeconds since it was known to be here
 */
export function revisionsToSkip(rate = 0, silentSeconds = 0): number {
  return Math.min(MOST, Math.max(LEAST, Math.ceil(2 * rate * (silentSeconds + 1))));
}

export interface SkippedRevisions {
  readonly count: number;
  /** The standby's revision before them, or a little less. */
  readonly revision: number;
  /** Is there in between. */
  readonly key: Uint8Array;
  /** Who may have raised an alarm. */
  readonly sourceMembers: readonly bigint[];
  readonly requestId: () => bigint;
}

/**
 * Requests that raise the standby's revision by `count`, one each, and compact what was before: whoever comes with a revision of the source that
 * never was here is told so, and reads anew. No old revision is taken for a new one.
 *
 * A source that was out of space has its alarm here, too, and nothing could be written: it is taken back. Members that lack space
 * themselves raise their own.
 */
export function skipRevisions({
  count,
  revision,
  key,
  sourceMembers,
  requestId,
}: SkippedRevisions): readonly Uint8Array[] {
  const header = (): Uint8Array =>
    new Writer()
      .int64Field(1, requestId())
      .textField(2, ROOT.name)
      .uintField(3, ROOT.authRevision)
      .finish();
  const request = (field: number, body: Uint8Array): Uint8Array =>
    new Writer().bytesField(field, body).bytesField(100, header()).finish();
  const named = new Writer().bytesField(1, key).finish();
  // AlarmRequest: 1 action, 2 memberID, 3 alarm
  const alarms = sourceMembers.map(id =>
    request(
      ALARM,
      new Writer().uintField(1, DEACTIVATE).int64Field(2, id).uintField(3, NO_SPACE).finish(),
    ),
  );
  const puts = Array.from({ length: count - 1 }, () => request(PUT, named));
  const compaction = new Writer().uintField(1, revision + count).finish();
  return [...alarms, ...puts, request(DELETE, named), request(COMPACTION, compaction)];
}

/** Fields of InternalRaftRequest. */
const PUT = 4;
const DELETE = 5;
const COMPACTION = 7;
const ALARM = 10;
/** AlarmRequest.AlarmAction and AlarmType. */
const DEACTIVATE = 2;
const NO_SPACE = 1;
