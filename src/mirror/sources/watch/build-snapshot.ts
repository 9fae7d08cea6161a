import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { AuthState } from '../../../base/model/changes.ts';
import { KeySnapshotWriter } from '../../../storage/snapshot/key-snapshot-file.ts';
import { rowsIn } from '../../../watch/entry-codec.ts';
import { fingerprintOfRow, type HistoryFingerprint } from '../../../watch/history-fingerprint.ts';
import { fieldsOf } from '../../../watch/messages.ts';
import type { LeaseCache } from '../../../watch/lease-cache.ts';
import { type CopyOptions, type CopyResult, copyKeys } from './copy-keys.ts';
import type { EntryLog } from './entry-log.ts';
import type { RangeReader } from './range-reader.ts';
import type { WatchResources } from './resources.ts';

/*
 * Builds a snapshot of a watched source from paged range reads, for the initial copy or after
 * events were lost. The "log" is the local log of watch events, which keeps growing meanwhile. The
 * result is a pending snapshot.
 */

const PARTIAL_FILE = 'picture.partial';
const READ_BYTES = 1024 * 1024;

export interface BuildSnapshotOptions extends CopyOptions {
  /** A reader pinned to a revision after which the log has all events. */
  readonly reader: RangeReader;
  /** Resolves when the log has all events up to a revision. */
  readonly waitForLog: (revision: number) => Promise<void>;
  readonly leases: LeaseCache;
  /**
   * Returns the users and roles. Called last, because they may change while keys are read and the
   * snapshot replaces them.
   */
  readonly auth: () => Promise<AuthState>;
  /** The last check before the file becomes a pending snapshot. It rejects when the keys must not be used. */
  readonly verify: (newest: CopyResult['newest']) => Promise<unknown>;
}

/** Summary of a finished snapshot. All fields but the fingerprint are logged under these names. */
export interface SnapshotSummary {
  readonly revision: number;
  readonly keys: number;
  /** Number of keys whose values had to be fetched. */
  readonly fetched: number;
  /**
   * A recent put by which a later restore of the source can be detected; undefined if no value was
   * fetched.
   */
  readonly fingerprint: HistoryFingerprint | undefined;
}

/**
 * Writes all watched keys to a file and adds it to the pending snapshots. Keys are read at one
 * revision; if that gets compacted, the rest is read at a newer one. In that case all events
 * between the two are appended to the rows, so that applying the file in order gives the state at
 * the last revision.
 */
export async function buildSnapshot(
  resources: WatchResources,
  options: BuildSnapshotOptions,
): Promise<SnapshotSummary> {
  const { snapshots } = resources.local;
  const { reader, waitForLog, leases } = options;
  const file = join(snapshots.dir, PARTIAL_FILE);
  const handle = await open(file, 'w', 0o600);
  try {
    const writer = new KeySnapshotWriter(handle);
    const copied = await copyKeys(writer, options);
    const revision = reader.last;
    if (revision > reader.first) {
      await waitForLog(revision);
      await addEvents(writer, resources.log, reader.first + 1, revision);
    }
    await leases.ttls(copied.leases);
    const auth = await options.auth();
    await options.verify(copied.newest);
    await writer.end(leases.all, { revision, compactRevision: -1, auth });
    await snapshots.add(file, { index: revision, term: 0 }, undefined, writer.rows);
    const { newest, fetched } = copied;
    const fingerprint = newest && fingerprintOfRow(fieldsOf(newest).modRevision, newest);
    return { revision, keys: writer.rows, fetched, fingerprint };
  } finally {
    await handle.close();
    await rm(file, { force: true });
  }
}

async function addEvents(
  writer: KeySnapshotWriter,
  log: EntryLog,
  from: number,
  to: number,
): Promise<void> {
  for (let next = from; next <= to;) {
    const entries = await log.read(next, to, READ_BYTES);
    for (const { events } of entries) {
      for (const { bytes, isPut } of rowsIn(events)) await writer.add(bytes, isPut);
    }
    next = (entries.at(-1)?.index ?? to) + 1;
  }
}
