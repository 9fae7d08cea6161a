import { open } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { ByteString } from '../base/model/bytes.ts';
import { requireFreeSpace } from '../base/util/files.ts';
import type { SnapshotFile } from '../storage/snapshot/snapshot-file.ts';
import { lineOf } from './change.ts';
import type { Line } from './journal.ts';

const WRITE_BYTES = 1024 * 1024;

interface ChangesOptions {
  readonly snapshot: Pick<SnapshotFile, 'rows' | 'leases'>;
  /** The changes that were saved earlier, in the order of their revisions. */
  readonly journal: AsyncGenerator<Line, undefined> | undefined;
  readonly after: number;
  /** Later revisions that changed no data. */
  readonly omitted?: ReadonlySet<number> | undefined;
  readonly isReplicated: (key: ByteString) => boolean;
  readonly signal: AbortSignal;
}

/**
 * Writes the changes after revision `after` to a file, one JSON object per line, and returns their
 * number once the file is synced. Throws SNAPSHOT_WRITE if the disk is nearly full.
 */
export async function writeChanges(path: string, options: ChangesOptions): Promise<number> {
  const { journal, after, omitted, signal } = options;
  await using file = await open(path, 'w', 0o600);
  let [count, pending] = [0, ''];
  const flush = async (): Promise<void> => {
    signal.throwIfAborted();
    await requireFreeSpace(dirname(path), Buffer.byteLength(pending));
    await file.writeFile(pending);
    pending = '';
  };
  const lines = snapshotLines(options);
  for await (const { revision, text } of journal ? union(journal, lines) : lines) {
    if (revision <= after || omitted?.has(revision)) continue;
    count += 1;
    pending += text;
    if (pending.length >= WRITE_BYTES) await flush();
  }
  if (pending !== '') await flush();
  await file.sync();
  return count;
}

async function* snapshotLines(options: ChangesOptions): AsyncGenerator<Line> {
  const { snapshot, after, isReplicated, signal } = options;
  const liveLeases = new Set<bigint>();
  for await (const batch of snapshot.leases()) for (const [id] of batch) liveLeases.add(id);
  const leaseOf = new Map<string, bigint>();
  for await (const rows of snapshot.rows('ascending', 'listing the changes')) {
    signal.throwIfAborted();
    for (const { key, revision, record } of rows) {
      const lease = record?.lease ?? leaseOf.get(key);
      if (record?.lease) leaseOf.set(key, record.lease);
      else leaseOf.delete(key);
      if (revision <= after || !isReplicated(key)) continue;
      const change = { revision, key, value: record?.value, lease };
      yield { revision, text: lineOf(change, id => !liveLeases.has(id)) };
    }
  }
}

/**
 * Merges by revision. Neither side replaces the other: the journal may have gaps, and the old source
 * may have been compacted, or restored from a backup.
 */
async function* union(
  journal: AsyncGenerator<Line, undefined>,
  snapshot: AsyncIterable<Line>,
): AsyncGenerator<Line> {
  const ofRevision = new Set<string>();
  try {
    let { value: saved } = await journal.next();
    for await (const line of snapshot) {
      if (saved !== undefined && saved.revision <= line.revision) ofRevision.clear();
      while (saved !== undefined && saved.revision <= line.revision) {
        if (saved.revision === line.revision) ofRevision.add(identityOf(saved));
        yield saved;
        saved = (await journal.next()).value;
      }
      if (ofRevision.size === 0 || !ofRevision.delete(identityOf(line))) yield line;
    }
    if (saved !== undefined) yield saved;
    yield* journal;
  } finally {
    await journal.return(undefined);
  }
}

/** Omits the lease, which may have ended since the journal's line was written. */
function identityOf({ text }: Line): string {
  const { revision, key_base64, value_base64 } = JSON.parse(text);
  return `${revision} ${key_base64} ${value_base64}`;
}
