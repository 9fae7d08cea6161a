import { Writer } from '../../etcd/wire/cursor.ts';

/** Fewest revisions to skip: a source that died silently may have given out this many that never came here. */
const LEAST = 1_000;
/** Most revisions to skip: members apply this many in some seconds. */
export const MOST_SKIPPED = 100_000;
/** The user of these requests, in case auth is on. The highest auth revision is never refused as too old. */
const ROOT = { name: 'root', authRevision: Number.MAX_SAFE_INTEGER };

/** The revisions that a lost source may have given out without us. */
export interface LostRevisions {
  readonly skipped: number;
  /** Revisions beyond the most that are skipped, which the standby will give out a second time. */
  readonly beyond: number;
}

/**
 * Estimates the revisions that a lost source has given out since we last had all its entries: twice what its rate makes
 * in that time.
 *
 * @param rate entries a second; undefined = not known
 * @param silentSeconds time since we were last known to have all its entries
 */
export function lostRevisions(rate = 0, silentSeconds = 0): LostRevisions {
  const estimate = Math.max(LEAST, Math.ceil(2 * rate * (silentSeconds + 1)));
  return {
    skipped: Math.min(MOST_SKIPPED, estimate),
    beyond: Math.max(0, estimate - MOST_SKIPPED),
  };
}

export interface SourceAlarms {
  /** Members of the source, which may have raised a NOSPACE alarm. */
  readonly sourceMembers: readonly bigint[];
  readonly requestId: () => bigint;
}

export interface SkippedRevisions extends SourceAlarms {
  readonly count: number;
  /** The standby's revision before the skip, or a little less. */
  readonly revision: number;
  /** The key that is put to raise the revision, and deleted at the end. */
  readonly key: Uint8Array;
}

/**
 * Returns requests that raise the standby's revision by `count`, one each, and compact all before: a client that comes
 * with a revision of the source that never was here is told "compacted", and reads anew. No old revision is taken for a
 * new one.
 */
export function skipRevisions(options: SkippedRevisions): readonly Uint8Array[] {
  const { count, revision, key, requestId } = options;
  const request = (field: number, body: Uint8Array): Uint8Array => asRoot(field, body, requestId());
  const named = new Writer().bytesField(1, key).finish();
  const puts = Array.from({ length: count - 1 }, () => request(PUT, named));
  const compaction = new Writer().uintField(1, revision + count).finish();
  return [
    ...clearNoSpace(options),
    ...puts,
    request(DELETE, named),
    request(COMPACTION, compaction),
  ];
}

/**
 * Returns requests that clear the NOSPACE alarms of the source's members, which would block all writes at the standby too.
 * Members of the standby that lack space raise their own.
 */
export function clearNoSpace({ sourceMembers, requestId }: SourceAlarms): readonly Uint8Array[] {
  return sourceMembers.map(id => {
    // AlarmRequest: 1 action, 2 memberID, 3 alarm
    const alarm = new Writer().uintField(1, DEACTIVATE).int64Field(2, id).uintField(3, NO_SPACE);
    return asRoot(ALARM, alarm.finish(), requestId());
  });
}

function asRoot(field: number, body: Uint8Array, id: bigint): Uint8Array {
  const header = new Writer()
    .int64Field(1, id)
    .textField(2, ROOT.name)
    .uintField(3, ROOT.authRevision);
  return new Writer().bytesField(field, body).bytesField(100, header.finish()).finish();
}

/** Fields of InternalRaftRequest. */
const PUT = 4;
const DELETE = 5;
const COMPACTION = 7;
const ALARM = 10;
/** AlarmRequest.AlarmAction and AlarmType. */
const DEACTIVATE = 2;
const NO_SPACE = 1;
