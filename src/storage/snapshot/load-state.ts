import { SyncerError } from '../../base/errors/errors.ts';
import { AlarmType, isRaised } from '../../base/model/alarms.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import type { AlarmState, MembershipState } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import { encodeKeyRecord, encodeLeaseRecord } from '../state/record-codec.ts';
import { attachmentKey, leaseKey, storeReader, type TableReader } from '../state/state-tables.ts';
import type { Store } from '../state/store.ts';
import type { KeySnapshot, SnapshotFile, SnapshotRow } from './snapshot-file.ts';
import { type RowFile, SortedRows } from './sorted-rows.ts';

/**
 * A transaction ends with the batch that reaches this many rows, or this many bytes of keys and
 * values. The limits bound memory use: a transaction holds its new pages in memory until it
 * commits, and the neighboring pages that it reads stay mapped and count towards the process's
 * memory.
 */
const TXN_ROWS = 8_000;
const TXN_BYTES = 3 * 1024 * 1024;
/**
 * The extra cost of an "attachment", the row that binds a key to a lease. Attachments are ordered
 * by lease, so each may dirty a different page.
 */
const ATTACHMENT_BYTES = 4_096;
/**
 * The size of the buffer that is reused to encode every record. The store copies what it is given.
 */
const SCRATCH_BYTES = 64 * 1024;
/** The store's memory map is released after this many transactions. */
const TXNS_PER_REMAP = 16;
/** How long to check lease attachments before yielding to the event loop. */
const TURN_MS = 10;
const NO_KEY = '' as ByteString;

type LoadedSnapshot = Pick<KeySnapshot, 'meta' | 'leases' | 'rows'>;

interface LoadOptions {
  /** The position of the loaded state. */
  readonly position: Position;
  /** Overrides the membership in the snapshot, unless undefined. */
  readonly membership: MembershipState | undefined;
  /** Called with the number of rows read so far. */
  readonly onProgress: (rows: number) => void;
  readonly signal: AbortSignal;
}

/**
 * Loads a snapshot into a new store, etcd-syncer's on-disk copy of the source's data: the latest
 * row of each key, the leases and their attached keys, and the metadata. The position is written
 * last, so a store without one is an interrupted load, which is started over.
 *
 * Follows etcd 3.6: mvcc store restore, lessor initAndRecover, authStore Recover and alarms
 * restore.
 *
 * Throws SNAPSHOT_DAMAGED, SNAPSHOT_FOREIGN or STATE_WRITE.
 */
export async function loadState(
  snapshot: LoadedSnapshot,
  store: Store,
  options: LoadOptions,
): Promise<void> {
  const { onProgress, signal } = options;
  await store.bulkLoad(async () => {
    await loadLeases(snapshot, store, signal);
    let rows = 0;
    let transactions = 0;
    for await (const batch of loadRows(snapshot.rows(), store, signal)) {
      rows += batch.length;
      onProgress(rows);
      transactions += 1;
      if (transactions % TXNS_PER_REMAP === 0) await store.releaseMapped();
    }
    await finishLoad(snapshot, store, options);
  });
}

/** Like `loadState`, in key order. That is faster for a whole file, and makes the store smaller. */
export async function loadSorted(
  snapshot: KeySnapshot & RowFile,
  store: Store,
  options: LoadOptions,
): Promise<void> {
  await using sorted = await SortedRows.of(snapshot, { ...options, dir: store.dir });
  const onProgress = (): void => options.onProgress(sorted.done);
  await loadState(withRows(snapshot, sorted), store, { ...options, onProgress });
}

function withRows(snapshot: KeySnapshot, sorted: SortedRows): LoadedSnapshot {
  return { meta: snapshot.meta, leases: () => snapshot.leases(), rows: () => sorted.batches() };
}

/** The first step of `loadState`. */
export async function loadLeases(
  snapshot: LoadedSnapshot,
  store: Store,
  signal: AbortSignal,
): Promise<void> {
  for await (const leases of snapshot.leases()) {
    await store.load(() => {
      for (const [id, record] of leases) store.lease.put(leaseKey(id), encodeLeaseRecord(record));
    });
    signal.throwIfAborted();
  }
}

/**
 * The second step of `loadState`. Writes the rows to a store that has no keys yet, and yields
 * each transaction's rows while it is being written.
 */
export async function* loadRows<Row extends SnapshotRow>(
  batches: AsyncIterable<readonly Row[]>,
  store: Store,
  signal: AbortSignal,
): AsyncGenerator<readonly Row[]> {
  // Allocating a buffer per record would cause most of the garbage.
  const scratch = Buffer.allocUnsafeSlow(SCRATCH_BYTES);
  let storing = Promise.resolve();
  let highestKey = NO_KEY;
  const startTransaction = async (rows: readonly SnapshotRow[]): Promise<void> => {
    // Concurrent transactions would share `scratch` and double the memory use.
    await storing;
    storing = store.load(() => {
      highestKey = putRows(store, rows, highestKey, scratch);
    });
    // The next await reports a failure. Until then it must not count as an unhandled rejection.
    storing.catch(() => undefined);
  };
  try {
    for await (const rows of transactionBatches(batches)) {
      await startTransaction(rows);
      yield rows;
      signal.throwIfAborted();
    }
    await storing;
  } finally {
    // Wait for the last transaction, because a caller that stops early closes the store next.
    await Promise.allSettled([storing]);
  }
}

/** Regroups the rows into one batch per transaction. */
async function* transactionBatches<Row extends SnapshotRow>(
  batches: AsyncIterable<readonly Row[]>,
): AsyncGenerator<readonly Row[]> {
  let rows: Row[] = [];
  let bytes = 0;
  for await (const batch of batches) {
    for (const row of batch) {
      rows.push(row);
      bytes += row.key.length + (row.record?.value.length ?? 0);
      if (row.record?.lease) bytes += row.key.length + ATTACHMENT_BYTES;
    }
    if (rows.length < TXN_ROWS && bytes < TXN_BYTES) continue;
    yield rows;
    rows = [];
    bytes = 0;
  }
  if (rows.length > 0) yield rows;
}

/** Must be called inside a transaction. Returns the new highest key. */
function putRows(
  store: Store,
  rows: readonly SnapshotRow[],
  highestKey: ByteString,
  scratch: Buffer,
): ByteString {
  let highest = highestKey;
  for (const { key, record } of rows) {
    if (record === undefined) {
      store.key.remove(key);
      continue;
    }
    const value = encodeKeyRecord(record, scratch);
    if (key > highest) {
      store.key.append(key, value);
      highest = key;
    } else store.key.put(key, value);
    if (record.lease !== 0n) store.attachment.put(attachmentKey(record.lease, key), PRESENT);
  }
  return highest;
}

/**
 * The last step of `loadState`. Removes stale lease attachments, then writes the metadata and the
 * position.
 */
export async function finishLoad(
  snapshot: LoadedSnapshot,
  store: Store,
  { position, membership, signal }: Omit<LoadOptions, 'onProgress'>,
): Promise<void> {
  const { meta } = snapshot;
  await removeStaleAttachments(store, signal);
  await store.commit(
    {
      position,
      checkpointIndex: 0,
      revision: meta.revision,
      compactRevision: meta.compactRevision,
      auth: meta.auth,
      alarms: alarmState(snapshot),
      membership: membership ?? meta.membership,
    },
    () => undefined,
  );
}

/**
 * Removes stale lease attachments. Every loaded row attached its key to a lease, but only the
 * attachment from a key's latest row is valid, and only if that lease exists (lessor Attach at
 * restore).
 */
async function removeStaleAttachments(store: Store, signal: AbortSignal): Promise<void> {
  const reader = storeReader(store);
  let from: ByteString | undefined = NO_KEY;
  while (from !== undefined) {
    const { stale, next } = findStaleAttachments(store, reader, from);
    await store.load(() => {
      for (const attachment of stale) store.attachment.remove(attachment);
    });
    signal.throwIfAborted();
    from = next;
  }
}

/**
 * Collects stale attachments for one turn of the event loop. `next` is where to resume, or
 * undefined when the scan is complete.
 */
function findStaleAttachments(
  store: Store,
  reader: TableReader,
  from: ByteString,
): { readonly stale: readonly ByteString[]; readonly next: ByteString | undefined } {
  const startedMs = performance.now();
  const stale: ByteString[] = [];
  for (const [attachment] of store.attachment.scan(from, undefined)) {
    if (!isCurrentAttachment(reader, attachment)) stale.push(attachment);
    if (performance.now() - startedMs >= TURN_MS) {
      return { stale, next: `${attachment}\0` as ByteString };
    }
  }
  return { stale, next: undefined };
}

function isCurrentAttachment(reader: TableReader, attachment: ByteString): boolean {
  const lease = Buffer.from(attachment.slice(0, 8), 'latin1').readBigInt64BE(0);
  const key = attachment.slice(8) as ByteString;
  return reader.getKey(key)?.lease === lease && reader.getLease(lease) !== undefined;
}

/**
 * The file does not record which applier a running etcd 3.4 or 3.5 member uses. This returns the
 * one that a member would choose when starting from the file (EtcdServer restoreAlarms).
 */
function alarmState({ meta }: LoadedSnapshot): AlarmState {
  const raised: AlarmState = { alarms: meta.alarms, runtimeApplier: 'normal' };
  if (isRaised(raised, AlarmType.Corrupt)) return { ...raised, runtimeApplier: 'corrupt' };
  return isRaised(raised, AlarmType.NoSpace) ? { ...raised, runtimeApplier: 'capped' } : raised;
}

/** The value of every attachment row: only its key matters. */
const PRESENT = Buffer.from(EMPTY_BYTES);

/**
 * Throws SNAPSHOT_FOREIGN unless the database is at the position given by a MsgSnap or by the
 * operator.
 */
export function checkPosition(snapshot: SnapshotFile, position: Position): void {
  const { index, term } = snapshot.meta;
  // etcd 3.4 stores no term, and its index may lag behind the database's contents, for example
  // after a lease checkpoint.
  const isExact = term !== 0;
  if ((isExact && index !== position.index) || index > position.index) {
    throw new SyncerError(
      'SNAPSHOT_FOREIGN',
      `expected a snapshot at index ${position.index}, but the database is at index ${index}`,
    );
  }
}
