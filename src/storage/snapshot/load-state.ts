import { SyncerError } from '../../base/errors/errors.ts';
import { AlarmType, isRaised } from '../../base/model/alarms.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import type { AlarmState, MembershipState } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import { encodeKeyRecord, encodeLeaseRecord } from '../state/record-codec.ts';
import { attachmentKey, leaseKey, storeReader, type TableReader } from '../state/state-tables.ts';
import type { Store } from '../state/store.ts';
import type { Picture, SnapshotFile, SnapshotRow } from './snapshot-file.ts';

/**
 * A transaction of the store ends with the batch that reaches this many rows, or bytes of keys and values. Each
 * transaction reads the pages next to those it adds, and what lmdb reads stays mapped and counts as our memory; each also
 * holds its new pages in memory until it is committed.
 */
const STEP_ROWS = 8_000;
const STEP_BYTES = 3 * 1024 * 1024;
/** What a key's binding to its lease adds to a transaction: bindings are ordered by lease, so each may change a page of its own. */
const BINDING_BYTES = 4_096;
/** Size of the one buffer in which all records are encoded in turn: the store copies what it is given. */
const ROOM_BYTES = 64 * 1024;
/** Transactions after which the memory that the store's file is mapped into is given back. */
const STEPS_MAPPED = 16;
/** How long lease bindings are checked before the event loop gets a turn. */
const TURN_MS = 10;
const NO_KEY = '' as ByteString;

interface LoadOptions {
  /** The position that the loaded state gets. */
  readonly position: Position;
  /** Members to use instead of those in the database; undefined = use the database's. */
  readonly membership: MembershipState | undefined;
  /** Rows read so far. */
  readonly onProgress: (rows: number) => void;
  readonly signal: AbortSignal;
}

/**
 * Loads a snapshot into a new store: the newest row of each key, leases with what is bound to them, and
 * the small values. The position is written last, so a load that broke off shows (its store has none)
 * and is begun anew.
 *
 * Rules: mvcc store restore, lessor initAndRecover, authStore Recover, alarms restore (etcd 3.6).
 *
 * Errors: SNAPSHOT_DAMAGED, SNAPSHOT_FOREIGN, STATE_WRITE, the signal's reason.
 */
export async function loadState(
  snapshot: Picture,
  store: Store,
  options: LoadOptions,
): Promise<void> {
  const { onProgress, signal } = options;
  await loadLeases(snapshot, store, signal);
  let rows = 0;
  let taken = 0;
  for await (const batch of loadRows(snapshot, store, signal)) {
    rows += batch.length;
    onProgress(rows);
    taken += 1;
    if (taken % STEPS_MAPPED === 0) await store.releaseMapped();
  }
  await finishLoad(snapshot, store, options);
}

/** The first step of loadState. */
export async function loadLeases(
  snapshot: Picture,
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

/** The second step: gives the rows, oldest first, while the store takes them, a transaction at a time. */
export async function* loadRows(
  snapshot: Picture,
  store: Store,
  signal: AbortSignal,
): AsyncGenerator<readonly SnapshotRow[]> {
  // A buffer for each record would be most of the garbage.
  const room = Buffer.allocUnsafeSlow(ROOM_BYTES);
  let storing = Promise.resolve();
  const step = async (rows: readonly SnapshotRow[]): Promise<void> => {
    // Two transactions at once would share `room`, and take twice the memory.
    await storing;
    storing = store.load(() => putRows(store, rows, room));
    // A failure is met by whoever awaits it next; until then it must not count as unhandled.
    storing.catch(() => undefined);
  };
  try {
    for await (const rows of steps(snapshot.rows())) {
      await step(rows);
      yield rows;
      signal.throwIfAborted();
    }
    await storing;
  } finally {
    // Wait for the last transaction: a caller that breaks off closes the store next.
    await Promise.allSettled([storing]);
  }
}

/** Rows for a transaction of the store. */
async function* steps(
  batches: AsyncIterable<readonly SnapshotRow[]>,
): AsyncGenerator<readonly SnapshotRow[]> {
  let rows: SnapshotRow[] = [];
  let bytes = 0;
  for await (const batch of batches) {
    for (const row of batch) {
      rows.push(row);
      bytes += row.key.length + (row.record?.value.length ?? 0);
      if (row.record?.lease) bytes += row.key.length + BINDING_BYTES;
    }
    if (rows.length < STEP_ROWS && bytes < STEP_BYTES) continue;
    yield rows;
    rows = [];
    bytes = 0;
  }
  if (rows.length > 0) yield rows;
}

/** Call inside a transaction. */
function putRows(store: Store, rows: readonly SnapshotRow[], room: Buffer): void {
  for (const { key, record } of rows) {
    if (record === undefined) {
      store.key.remove(key);
      continue;
    }
    store.key.put(key, encodeKeyRecord(record, room));
    if (record.lease !== 0n) store.attachment.put(attachmentKey(record.lease, key), PRESENT);
  }
}

/** The last step: what is bound to the leases, the small values, and with them the position. */
export async function finishLoad(
  snapshot: Picture,
  store: Store,
  { position, membership, signal }: Omit<LoadOptions, 'onProgress'>,
): Promise<void> {
  const { meta } = snapshot;
  await unbindReplaced(store, signal);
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
  await store.flushed();
}

/**
 * Removes stale lease bindings: each row has bound its key to the lease that it names. Only the binding of a key's newest
 * row stays, if that lease exists (lessor Attach at restore).
 */
async function unbindReplaced(store: Store, signal: AbortSignal): Promise<void> {
  const reader = storeReader(store);
  let from: ByteString | undefined = NO_KEY;
  while (from !== undefined) {
    const { replaced, next } = replacedFrom(store, reader, from);
    await store.load(() => {
      for (const binding of replaced) store.attachment.remove(binding);
    });
    signal.throwIfAborted();
    from = next;
  }
}

/** The bindings to remove, as far as one turn gets, and where the next one begins: undefined = all were looked at. */
function replacedFrom(
  store: Store,
  reader: TableReader,
  from: ByteString,
): { readonly replaced: readonly ByteString[]; readonly next: ByteString | undefined } {
  const startedMs = performance.now();
  const replaced: ByteString[] = [];
  for (const [binding] of store.attachment.scan(from, undefined)) {
    if (!isBound(reader, binding)) replaced.push(binding);
    if (performance.now() - startedMs >= TURN_MS) {
      return { replaced, next: `${binding}\0` as ByteString };
    }
  }
  return { replaced, next: undefined };
}

function isBound(reader: TableReader, binding: ByteString): boolean {
  const lease = Buffer.from(binding.slice(0, 8), 'latin1').readBigInt64BE(0);
  const key = binding.slice(8) as ByteString;
  return reader.getKey(key)?.lease === lease && reader.getLease(lease) !== undefined;
}

/**
 * Which applier a running 3.4 or 3.5 member uses does not follow from the file; a member that starts on it takes this
 * one (EtcdServer restoreAlarms).
 */
function alarmState({ meta }: Picture): AlarmState {
  const raised: AlarmState = { alarms: meta.alarms, runtimeApplier: 'normal' };
  if (isRaised(raised, AlarmType.Corrupt)) return { ...raised, runtimeApplier: 'corrupt' };
  return isRaised(raised, AlarmType.NoSpace) ? { ...raised, runtimeApplier: 'capped' } : raised;
}

const PRESENT = Buffer.from(EMPTY_BYTES);

/** Checks that a database stands at the position that a message or an operator has named. Errors: SNAPSHOT_FOREIGN. */
export function checkPosition(snapshot: SnapshotFile, position: Position): void {
  const { index, term } = snapshot.meta;
  // 3.4 stores no term, and its index may lag behind what is in the database (a lease checkpoint's, for one).
  const isExact = term !== 0;
  if ((isExact && index !== position.index) || index > position.index) {
    throw new SyncerError(
      'SNAPSHOT_FOREIGN',
      `the message is about entry ${position.index}, the database stands at ${index}`,
    );
  }
}
