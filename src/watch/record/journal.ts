import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { NEW_AUTH_STATE } from '../../base/model/auth.ts';
import type { AuthState } from '../../base/model/changes.ts';
import { NATURAL } from '../../base/util/stored-json.ts';
import { undoOnError } from '../../base/util/undo-on-error.ts';
import { unlessMissing } from '../../base/util/unless-missing.ts';
import { EntryType } from '../../etcd/wire/types.ts';
import { payloadOf } from '../../history/request.ts';
import { ENDED_LEASE_TTL } from '../../history/restore/restore.ts';
import { authDifference } from '../../ownership/auth-difference.ts';
import { AtomicFile, jsonFormat } from '../../storage/data-dir/atomic-file.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { readLogCluster } from '../../storage/log/recover.ts';
import { type LogRetention, SegmentedLog } from '../../storage/log/segmented-log.ts';
import { PendingSnapshots } from '../../storage/snapshot/pending-snapshots.ts';
import { decodeAuth, encodeAuth } from '../../storage/state/meta-codec.ts';
import type { DownloadedDatabase } from '../downloaded-database.ts';
import { type LeaseTtl, leaseTtlsOf } from '../entry-codec.ts';
import type { RevisionPart } from '../messages.ts';
import type { RevisionLog } from '../watch-feed.ts';
import * as requests from './requests.ts';

const TERM = 1;
const READ_BYTES = 1024 * 1024;

/** What a replay has after entry `index`, apart from the keys. */
const SUMMARY = z.object({
  index: NATURAL,
  revision: NATURAL,
  compacted: NATURAL,
  leases: z.array(z.string().regex(/^-?\d+$/)),
  auth: z.string(),
});

/** Returns the cluster whose watch the data directory has recorded last, if any. */
export function recordedClusterId({ watchRecord }: DataDir): Promise<bigint | undefined> {
  return unlessMissing(readLogCluster(join(watchRecord, 'log')));
}

/** Makes the next recorder accept any cluster and history. The timelines stay. No recorder may be running. */
export async function discardWatchLog({ watchRecord }: DataDir): Promise<void> {
  await rm(watchRecord, { recursive: true, force: true });
}

/**
 * A raft log that is composed from a watch's events and from polls. Replayed on its base, it gives
 * the source's revisions. The history links the segments, so the journal keeps only those after
 * its last summary.
 */
export class Journal implements RevisionLog, AsyncDisposable {
  readonly log: SegmentedLog;
  readonly snapshots: PendingSnapshots;
  readonly isFull = false;
  readonly #summary: AtomicFile<z.infer<typeof SUMMARY>>;
  #revision = 0;
  #durableRevision = 0;
  #compacted = 0;
  /** For each lease, the last revision that attached a key to it since the journal was opened. */
  #leases = new Map<bigint, number>();
  #auth = NEW_AUTH_STATE;
  #isAuthSaved = true;

  private constructor(dir: string, log: SegmentedLog, snapshots: PendingSnapshots) {
    this.log = log;
    this.snapshots = snapshots;
    this.#summary = new AtomicFile(join(dir, 'summary.json'), jsonFormat(1, SUMMARY));
  }

  static async open(dir: string, clusterId: bigint, retention: LogRetention): Promise<Journal> {
    const snapshots = await PendingSnapshots.open(join(dir, 'snapshot'));
    const options = { dir: join(dir, 'log'), clusterId, ...retention };
    const log = await SegmentedLog.open(options).catch(async (error: unknown) => {
      if (toSyncerError(error).code !== 'LOG_DAMAGED') throw error;
      // The history reports the damage in its links. Recording resumes from a new base.
      await rm(options.dir, { recursive: true });
      return await SegmentedLog.open(options);
    });
    const journal = new Journal(dir, log, snapshots);
    await undoOnError(
      () => journal.#recover(),
      () => log.close(),
    );
    return journal;
  }

  /** The last revision; 0 if the journal needs a base. */
  get last(): number {
    return this.#revision;
  }

  get durable(): number {
    return this.#durableRevision;
  }

  get unwrittenBytes(): number {
    return this.log.unwrittenBytes;
  }

  /** The revision of the last compaction; 0 if there was none. */
  get compacted(): number {
    return this.#compacted;
  }

  get leases(): ReadonlyMap<bigint, unknown> {
    return this.#leases;
  }

  get auth(): AuthState {
    return this.#auth;
  }

  /** Begins again from a database in `snapshots.dir`, which gives the history a new timeline. */
  async reset({ file, rows, meta, leases }: DownloadedDatabase): Promise<void> {
    // The history takes a falling index for a restored cluster. It also makes the old summary invalid.
    const base = { index: Math.max(meta.index, this.log.lastIndex + 1), term: TERM };
    await this.snapshots.add(file, base, undefined, rows);
    await this.log.reset(base);
    this.#revision = this.#durableRevision = meta.revision;
    this.#compacted = Math.max(0, meta.compactRevision);
    this.#leases = new Map(leases.map(([id]) => [id, 0]));
    this.#auth = meta.auth;
    await this.#summarize();
  }

  /** Throws SOURCE_EVENTS_LOST unless the revisions are consecutive: each has an event for some key. */
  append(parts: readonly RevisionPart[], upTo: number): void {
    for (const { revision, bytes } of parts) {
      if (revision !== this.#revision + 1) break;
      this.grant(leaseTtlsOf(bytes));
      const txn = requests.txnRequest(bytes, id => {
        // The lease has ended before its TTL could be read.
        this.grant([[id, ENDED_LEASE_TTL]]);
        this.#leases.set(id, revision);
      });
      this.#revision = revision;
      this.#add(txn);
    }
    if (this.#revision < upTo) throw eventsLost(`the watch skipped revision ${this.#revision + 1}`);
  }

  /** Skips the leases that the journal has. */
  grant(leases: Iterable<LeaseTtl>): void {
    for (const [id, ttl] of leases) {
      if (this.#leases.has(id)) continue;
      this.#leases.set(id, 0);
      this.#add(requests.grantRequest(id, ttl));
    }
  }

  /**
   * Ends a lease that the source no longer had at some time after `revision`. The journal must have
   * all revisions up to that time, and thus the deletion of its keys. A lease that was used after
   * `revision` stays, because it may have been granted again.
   */
  revoke(id: bigint, revision: number): void {
    const usedAt = this.#leases.get(id);
    if (usedAt === undefined || usedAt > revision) return;
    this.#leases.delete(id);
    this.#add(requests.revokeRequest(id));
  }

  compact(revision: number): void {
    this.#compacted = revision;
    this.#add(requests.compactionRequest(revision));
  }

  setAuth(auth: AuthState): void {
    if (encodeAuth(auth) === encodeAuth(this.#auth)) return;
    for (const mutation of authDifference(this.#auth, auth, this.#auth))
      this.#add(requests.authRequest(mutation));
    this.#auth = auth;
    this.#isAuthSaved = false;
  }

  async sync(): Promise<void> {
    const revision = this.#revision;
    await this.log.sync();
    this.#durableRevision = Math.max(this.#durableRevision, revision);
  }

  /** Makes everything durable, and deletes what only the history still needs. Calls must not overlap. */
  async trim(): Promise<void> {
    await this.sync();
    const hasSpare = this.log.durableSegments.length > 1 || this.snapshots.find() !== undefined;
    if (this.#revision > 0 && (hasSpare || !this.#isAuthSaved)) await this.#summarize();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.trim().finally(() => this.log.close());
  }

  #add(request: requests.EncodedRequest): void {
    const index = this.log.lastIndex + 1;
    const data = requests.entryDataOf(request, this.#revision);
    this.log.append([{ type: EntryType.Normal, term: TERM, index, data }]);
    this.#commit();
  }

  #commit(): void {
    this.log.setHardState({ ...this.log.hardState, commit: this.log.lastIndex });
  }

  async #summarize(): Promise<void> {
    const summary = {
      index: this.log.lastIndex,
      revision: this.#revision,
      compacted: this.#compacted,
      leases: Array.from(this.#leases.keys(), String),
      auth: encodeAuth(this.#auth),
    };
    this.#isAuthSaved = true;
    await this.sync();
    await this.#summary.write(summary);
    await this.log.trim(summary.index);
    // The history links a new base in the background.
    await this.log.observer?.idle();
    await this.snapshots.removeUpTo(Number.POSITIVE_INFINITY);
  }

  /** Leaves `last` at 0 unless the summary and the entries after it tell what a replay has. */
  async #recover(): Promise<void> {
    const { log } = this;
    this.#commit();
    const summary = await this.#summary.read();
    if (summary === undefined || log.termAt(summary.index) === undefined) return;
    let { index, revision } = summary;
    this.#compacted = summary.compacted;
    this.#leases = new Map(summary.leases.map(id => [BigInt(id), 0]));
    this.#auth = decodeAuth(summary.auth);
    while (index < log.lastIndex) {
      for (const entry of await log.read(index + 1, log.lastIndex, READ_BYTES)) {
        const payload = payloadOf(entry);
        if (payload?.kind !== 'v3') return;
        const { header, request } = payload;
        if (request.kind === 'lease-grant') this.#leases.set(request.id, 0);
        else if (request.kind === 'lease-revoke') this.#leases.delete(request.id);
        else if (request.kind === 'compaction') this.#compacted = Number(request.revision);
        // The process was killed between a change of users and its summary.
        else if (request.kind !== 'txn') return;
        [index, revision] = [entry.index, Number(header.id)];
      }
    }
    this.#revision = this.#durableRevision = revision;
  }
}

export function eventsLost(reason: string): SyncerError {
  const text = `${reason}: the history has a gap, and continues from a new snapshot of the primary`;
  return new SyncerError('SOURCE_EVENTS_LOST', text);
}
