import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { errorText, SyncerError } from '../../../base/errors/errors.ts';
import type { ByteString } from '../../../base/model/bytes.ts';
import type { StateReader } from '../../../base/model/changes.ts';
import { replaceFile, requireFreeSpace } from '../../../base/util/files.ts';
import { seedingProgressOf } from '../../../checkpoint/stage.ts';
import type { Checkpoint } from '../../../checkpoint/types.ts';
import type { KeyContent } from '../../../etcd/paging/page-cursor.ts';
import { lineOf } from '../../../old-source/change.ts';
import {
  AUTH_FILE,
  CHANGES_FILE,
  type ForkEvidence,
  type Summary,
  writeSummary,
} from '../../../storage/saves/summary.ts';
import { nameText } from '../auth/auth-subject.ts';
import { authLinesOf, type ReplacedAuth } from '../auth/replaced-auth.ts';
import type { DestinationParts } from '../parts.ts';
import { findFork, type ReplicatedState } from './find-fork.ts';
import {
  goesBack,
  isAtKnownRevision,
  reachedRevision,
  type SaveReason,
  WENT_BACK,
} from './save-reason.ts';

type SaveParts = Pick<DestinationParts, 'saves' | 'client' | 'filter' | 'logger' | 'onError'>;

interface KeySaveOptions {
  readonly checkpoint: Checkpoint;
  /** The source's data that the comparison writes. */
  readonly data: Pick<StateReader, 'revision' | 'getKey' | 'getKeyHead'>;
  /** An earlier copy of the source, if there is one. It knows when the previous values were written. */
  readonly replicated: ReplicatedState | undefined;
  readonly reason: SaveReason;
}

interface OpenSave {
  readonly folder: string;
  bytes: number;
  changes: number;
  /** What auth.jsonl has. */
  auth: ReplacedAuth | undefined;
  /** What summary.json says; undefined until it has been written. */
  reason: SaveReason | undefined;
}

/**
 * Saves the previous value of each key, user and role that a comparison or a repair changes (invariant 34).
 * The caller adds them, and awaits `flush` before it changes them. If nothing is replaced, no folder is left.
 */
export class KeySave implements AsyncDisposable {
  readonly #parts: SaveParts;
  readonly #options: KeySaveOptions;
  readonly #reachedRevision: number;
  readonly #isAtKnownRevision: boolean;
  #reason: SaveReason;
  #pending: string[] = [];
  #auth: ReplacedAuth | undefined;
  #open: OpenSave | undefined;
  #hasSkipped = false;
  #hasReplicatedValue = false;
  #evidence: ForkEvidence | undefined;

  constructor(parts: SaveParts, options: KeySaveOptions) {
    const { checkpoint, data, reason } = options;
    this.#parts = parts;
    this.#options = options;
    this.#reachedRevision = reachedRevision(checkpoint);
    this.#isAtKnownRevision = isAtKnownRevision(checkpoint);
    this.#reason = reason;
    if (this.#isAtKnownRevision && data.revision < this.#reachedRevision) this.#noteWentBack();
  }

  /** undefined until something has been saved. */
  get folder(): string | undefined {
    return this.#open?.reason && this.#open.folder;
  }

  /** Keeps a save that would otherwise expire. */
  keep(reason: SaveReason): void {
    if (this.#reason.kind === 'catch-up') this.#reason = reason;
  }

  addAuth({ users, roles }: ReplacedAuth): void {
    const before = this.#auth ?? { users: [], roles: [] };
    this.#auth = { users: [...before.users, ...users], roles: [...before.roles, ...roles] };
  }

  /** @param previous undefined if the destination lacks the key */
  add(key: ByteString, previous: KeyContent | undefined): void {
    const sourceKey = this.#parts.filter.unmap(key);
    const next = this.#options.data.getKeyHead(sourceKey);
    const isOlder = goesBack(previous, next, this.#reachedRevision);
    if (isOlder && this.#isAtKnownRevision) this.#noteWentBack();
    // Otherwise the key is new, rather than one whose deletion the source has lost.
    if (previous === undefined && !isOlder) return;
    const revision = this.#revisionOf(sourceKey, previous);
    this.#hasReplicatedValue ||= revision !== undefined;
    const change = {
      revision: revision ?? 0,
      key,
      value: previous?.value,
      lease: previous?.lease,
      primaryModRevision: revision === undefined ? undefined : (next?.modRevision ?? 0),
    };
    this.#pending.push(lineOf(change, () => false));
  }

  /**
   * Makes all that was added durable. If that fails, an ordinary catch-up continues with a warning, and
   * anything else gets SNAPSHOT_WRITE.
   */
  async flush(): Promise<void> {
    const lines = this.#pending;
    if (lines.length === 0 && this.#auth === this.#open?.auth) return;
    this.#pending = [];
    try {
      await this.#append(lines);
    } catch (cause) {
      const text = `could not save the standby's keys in the data directory: ${errorText(cause)}`;
      const { kind, reason, may_be_newer } = this.#reason;
      if (kind !== 'catch-up') {
        const why = may_be_newer ? `. They stay unchanged, and may be newer: ${reason}` : '';
        throw new SyncerError('SNAPSHOT_WRITE', `${text}${why}`, {}, { cause });
      }
      if (this.#hasSkipped) return;
      this.#hasSkipped = true;
      this.#parts.logger.warn({ reason: text }, 'catching up without a complete save');
      this.#parts.onError?.(new SyncerError('STANDBY_OVERWRITTEN', text));
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.finish();
  }

  /** Brings the summary up to date, and reports the save. More can be added afterwards. Never rejects. */
  async finish(): Promise<void> {
    if (this.#open === undefined) return;
    const { folder, bytes, changes, reason } = this.#open;
    const { logger, onError } = this.#parts;
    try {
      if (reason === undefined) {
        this.#open = undefined;
        return await rm(folder, { recursive: true });
      }
      await using file = await open(join(folder, CHANGES_FILE), 'r+');
      await file.truncate(bytes);
      await this.#writeSummary(this.#open);
    } catch (error) {
      logger.warn({ folder, reason: errorText(error) }, "could not update a save's summary");
    }
    if (reason === undefined) return;
    logger.info({ folder, changes, kind: reason.kind }, 'saved the keys that were replaced');
    const text = `the standby may have had newer data than the primary, which is saved in ${folder}: ${reason.reason}`;
    if (reason.may_be_newer) onError?.(new SyncerError('STANDBY_OVERWRITTEN', text));
  }

  /**
   * Returns the source's revision that wrote the previous value, or 0 if it is unknown. Returns
   * undefined if the value may not be the source's last one, as when the standby has missed a write.
   */
  #revisionOf(sourceKey: ByteString, previous: KeyContent | undefined): number | undefined {
    const { checkpoint, replicated } = this.#options;
    const wasResynced = seedingProgressOf(checkpoint)?.formerRevision !== undefined;
    const presumed = this.#isAtKnownRevision || wasResynced ? 0 : undefined;
    // An ordinary catch-up spares the lookup.
    if (replicated === undefined || this.#reason.kind === 'catch-up') return presumed;
    const record = replicated.getKey(sourceKey);
    const isSame =
      record && previous ? Buffer.compare(record.value, previous.value) === 0 : record === previous;
    if (replicated.revision === this.#reachedRevision)
      return isSame ? (record?.modRevision ?? 0) : undefined;
    return isSame && record && presumed !== undefined ? record.modRevision : presumed;
  }

  /** This compares all keys, so it is left out unless the save may have writes that the primary has lost. */
  async #findEvidence(): Promise<ForkEvidence | undefined> {
    const { replicated, data } = this.#options;
    const mayHaveLost = this.#hasReplicatedValue && this.#reason.kind !== 'catch-up';
    if (this.#evidence !== undefined || !mayHaveLost) return this.#evidence;
    const { earliest, latest } = await findFork(replicated, data, this.#reachedRevision);
    this.#evidence = {
      earliest_fork: earliest,
      latest_fork: latest,
      primary_reached: data.revision,
    };
    return this.#evidence;
  }

  #noteWentBack(): void {
    const { kind, may_be_newer } = this.#reason;
    if (!may_be_newer) this.#reason = kind === 'rehearsal' ? { ...WENT_BACK, kind } : WENT_BACK;
  }

  async #append(lines: readonly string[]): Promise<void> {
    const data = Buffer.from(lines.join(''));
    this.#open ??= await this.#create();
    const save = this.#open;
    // An ordinary catch-up leaves the usual reserve to the log.
    if (this.#reason.kind === 'catch-up') await requireFreeSpace(save.folder, data.length);
    // Writing at a position overwrites what a failed attempt has left.
    await using file = await open(join(save.folder, CHANGES_FILE), 'r+');
    for (let at = 0; at < data.length;)
      at += (await file.write(data, at, data.length - at, save.bytes + at)).bytesWritten;
    await file.datasync();
    save.bytes += data.length;
    save.changes += lines.length;
    if (this.#auth !== undefined && this.#auth !== save.auth)
      await this.#writeAuth(save, this.#auth);
    if (save.reason !== this.#reason) await this.#writeSummary(save);
  }

  async #writeAuth(save: OpenSave, auth: ReplacedAuth): Promise<void> {
    const file = join(save.folder, AUTH_FILE);
    await replaceFile(file, authLinesOf(auth).join(''));
    await this.#writeSummary(save);
    save.auth = auth;
    this.#parts.logger.warn({ file, ...namesIn(auth) }, 'saved the users and roles to be replaced');
  }

  async #create(): Promise<OpenSave> {
    const { saves } = this.#parts;
    if (this.#reason.kind === 'catch-up' && seedingProgressOf(this.#options.checkpoint))
      await this.#continueInterrupted();
    const folder = await saves.create();
    await using _ = await open(join(folder, CHANGES_FILE), 'wx', 0o600);
    return { folder, bytes: 0, changes: 0, auth: undefined, reason: undefined };
  }

  /** The keys that made an interrupted comparison's save worth keeping may all be done by now. */
  async #continueInterrupted(): Promise<void> {
    const [{ summary } = { summary: 'missing' }] = await this.#parts.saves.list();
    if (typeof summary === 'string' || !summary.may_be_newer) return;
    if (summary.common_revision !== this.#reachedRevision) return;
    this.#reason = { kind: 'overwrite', reason: summary.reason, may_be_newer: true };
  }

  async #writeSummary(save: OpenSave): Promise<void> {
    const { checkpoint, data } = this.#options;
    const reason = this.#reason;
    const summary: Summary = {
      ...reason,
      cluster_id: this.#parts.client.clusterId?.toString(16),
      ...(checkpoint.source !== 'zookeeper' && {
        primary_id: checkpoint.clusterId.toString(16),
        primary_revision: Math.min(this.#reachedRevision, data.revision),
        evidence: await this.#findEvidence(),
      }),
      common_revision: this.#reachedRevision,
      revision: this.#reachedRevision,
      changes: save.changes,
      replaced_auth: this.#auth && namesIn(this.#auth),
    };
    await writeSummary({ folder: save.folder, ...summary });
    save.reason = reason;
  }
}

function namesIn({ users, roles }: ReplacedAuth): NonNullable<Summary['replaced_auth']> {
  const namesOf = (all: readonly { readonly name: ByteString }[]): string[] => [
    ...new Set(all.map(({ name }) => nameText(name))),
  ];
  return { users: namesOf(users), roles: namesOf(roles) };
}
