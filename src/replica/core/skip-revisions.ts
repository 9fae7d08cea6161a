import { Writer } from '../../etcd/wire/cursor.ts';

/*
 * In replica mode the standby continues the source's revisions. After a failover, clients may have
 * seen source revisions that were never replicated, and the standby must not reuse those for other
 * writes. It therefore skips an estimated number of revisions, through dummy writes that
 * etcd-syncer appends to its log. promotion/skip-plan.ts decides how many.
 */

/** A long skip is written in rounds of this many, because the leader keeps its entries in memory. */
const ROUND_REVISIONS = 100_000;
/** The snapshot of seeding/watch-reset.ts skips at least this many more. */
export const RESET_REVISIONS = 100_000;
/**
 * The user for the requests built here, in case auth is enabled. The highest possible auth revision
 * is never rejected as stale.
 */
const ROOT = { name: 'root', authRevision: Number.MAX_SAFE_INTEGER };

/** Returns how many of the remaining revisions the next round skips. It leaves no small remainder. */
export function nextRound(remaining: number): number {
  return remaining > 2 * ROUND_REVISIONS ? ROUND_REVISIONS : remaining;
}

/** Returns the key that exists only in skipped revisions. */
export function skippingKey(checkpointPrefix: string): Uint8Array {
  return Buffer.from(`${checkpointPrefix}revision`);
}

/**
 * Returns the raft index or the revision after the snapshot of seeding/watch-reset.ts. Both rise
 * equally, because a watch source takes a revision that outruns the index for a restored backup.
 */
export function afterReset(before: number, jump: number): number {
  return before + Math.max(RESET_REVISIONS, jump);
}

/** The inverse of `afterReset`. */
export function beforeReset(after: number, jump: number): number {
  return after - afterReset(0, jump);
}

export interface SourceAlarms {
  /** The source's members, which may have raised a NOSPACE alarm. */
  readonly sourceMembers: readonly bigint[];
  readonly requestId: () => bigint;
}

export interface SkipRevisionsOptions extends SourceAlarms {
  readonly count: number;
  /** The standby's revision before the skip, or slightly less. */
  readonly revision: number;
  /** The key that is written repeatedly to raise the revision, and deleted at the end. */
  readonly key: Uint8Array;
  /** True to leave out the compaction. */
  readonly keepsHistory?: boolean;
}

/**
 * Builds requests that raise the standby's revision by `count`, one revision each, and then compact
 * it. A client that presents a source revision which was never replicated gets a "compacted" error
 * and lists again, so an old revision is never mistaken for a new one.
 */
export function skipRevisions(options: SkipRevisionsOptions): readonly Uint8Array[] {
  const { count, revision, key, requestId } = options;
  const request = (field: number, body: Uint8Array): Uint8Array => asRoot(field, body, requestId());
  const keyRequest = new Writer().bytesField(1, key).finish();
  // No member waits for these requests, so they can share an ID, and are encoded only once.
  const puts = new Array<Uint8Array>(count - 1).fill(request(PUT, keyRequest));
  return [
    ...clearNoSpace(options),
    ...puts,
    request(DELETE, keyRequest),
    ...(options.keepsHistory ? [] : [compactAsRoot(revision + count, requestId())]),
  ];
}

/**
 * Builds requests that clear the NOSPACE alarms of the source's members, which would block all
 * writes at the standby too. A standby member that is out of space raises its own alarm.
 */
export function clearNoSpace({ sourceMembers, requestId }: SourceAlarms): readonly Uint8Array[] {
  return sourceMembers.map(id => {
    // AlarmRequest: 1 action, 2 memberID, 3 alarm
    const alarm = new Writer().uintField(1, DEACTIVATE).int64Field(2, id).uintField(3, NO_SPACE);
    return asRoot(ALARM, alarm.finish(), requestId());
  });
}

export function putAsRoot(key: Uint8Array, value: string, id: bigint): Uint8Array {
  return asRoot(PUT, new Writer().bytesField(1, key).textField(2, value).finish(), id);
}

export function compactAsRoot(revision: number, id: bigint): Uint8Array {
  return asRoot(COMPACTION, new Writer().uintField(1, revision).finish(), id);
}

export function txnAsRoot(txn: Uint8Array, id: bigint): Uint8Array {
  return asRoot(TXN, txn, id);
}

export function leaseCheckpointAsRoot(request: Uint8Array, id: bigint): Uint8Array {
  return asRoot(LEASE_CHECKPOINT, request, id);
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
const TXN = 6;
const COMPACTION = 7;
const ALARM = 10;
const LEASE_CHECKPOINT = 11;
/** AlarmRequest.AlarmAction and AlarmType. */
const DEACTIVATE = 2;
const NO_SPACE = 1;
