import { readdir, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { MembershipState } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import { makeDirectory, replaceFile, syncDirectory } from '../../base/util/files.ts';
import type { TreePages } from '../../etcd/bbolt/tree-pages.ts';
import { decodeMembership, encodeMembership } from '../state/meta-codec.ts';

/** The name prefix of a file that is not yet known to be complete. */
export const RECEIVING_PREFIX = 'receiving-';
const RECORD_NAME = /^(\d{1,16})-(\d{1,16})\.json$/;

/**
 * A snapshot that is stored durably, but has not been loaded into the local copy of the source's
 * data yet.
 */
export interface PendingSnapshot {
  readonly position: Position;
  /** The path of the snapshot: a bbolt database or a key snapshot file. */
  readonly file: string;
  /**
   * The source's membership at `position`, if it came with the MsgSnap. With etcd 3.4 and 3.5, the
   * database may not have it.
   */
  readonly membership: MembershipState | undefined;
  /** The number of rows in the `key` bucket, for reporting progress; 0 if unknown. */
  readonly rows: number;
  /** The pages of that bucket, if this process has verified them. They are not in the record. */
  readonly keyPages?: TreePages | undefined;
  /** True if this process has seen a majority of the source agree with its supplier. Not in the record. */
  readonly isAgreed?: true;
}

/**
 * The snapshots of the source that wait in the data directory to be loaded. Each consists of a
 * database and a "record", a JSON file with its position. The record is written last, by an atomic
 * rename. From then on the snapshot survives a crash, so the local log need not contain the entries
 * before it.
 */
export class PendingSnapshots {
  readonly #dir: string;
  readonly #pending = new Map<number, PendingSnapshot>();

  private constructor(dir: string) {
    this.#dir = dir;
  }

  /** Reads the records and deletes incomplete files. Throws DATA_DIR on failure. */
  static async open(dir: string): Promise<PendingSnapshots> {
    const snapshots = new PendingSnapshots(dir);
    try {
      await makeDirectory(dir);
      const names = await readdir(dir);
      for (const name of names) await snapshots.#read(name, names);
      const known = new Set([...snapshots.#pending.values()].flatMap(pathsOf));
      for (const name of names) {
        const path = join(dir, name);
        if (!known.has(path)) await rm(path, { recursive: true, force: true });
      }
      // The last process may have ended before it synced a record's name.
      if (known.size > 0) await syncDirectory(dir);
    } catch (error) {
      throw new SyncerError('DATA_DIR', `${dir}: ${errorText(error)}`, {}, { cause: error });
    }
    return snapshots;
  }

  get dir(): string {
    return this.#dir;
  }

  /** Returns the pending snapshot at `index`, or the newest one if no index is given. */
  find(index?: number): PendingSnapshot | undefined {
    if (index !== undefined) return this.#pending.get(index);
    return this.#pending.get(Math.max(...this.#pending.keys()));
  }

  /**
   * Takes ownership of a complete, synced file in this directory. If this fails, the snapshot does
   * not become pending.
   */
  async add(
    file: string,
    position: Position,
    membership: MembershipState | undefined,
    rows: number,
    keyPages?: TreePages,
  ): Promise<void> {
    const pending = {
      position,
      file: join(this.#dir, `${nameOf(position)}.db`),
      membership,
      rows,
      keyPages,
    };
    const record = join(this.#dir, `${nameOf(position)}.json`);
    const members = membership === undefined ? null : encodeMembership(membership);
    await rename(file, pending.file);
    try {
      // After a power failure, the record must not exist without the database.
      await syncDirectory(this.#dir);
      await replaceFile(record, JSON.stringify({ ...position, members, rows }));
    } catch (error) {
      // The disk may be full. Free the space for the source's next attempt to send a snapshot,
      // unless the file has replaced one that was acknowledged.
      if (this.find(position.index)?.file !== pending.file) await rm(pending.file, { force: true });
      throw error;
    }
    this.#pending.set(position.index, pending);
    // Snapshots can pile up while the destination is unreachable. Keep only the newest, and the
    // oldest, whose transfer to the destination may be in progress.
    const [oldest, newest] = [Math.min(...this.#pending.keys()), Math.max(...this.#pending.keys())];
    await this.#remove(index => index > oldest && index < newest);
  }

  markAgreed(index: number): void {
    const pending = this.#pending.get(index);
    if (pending !== undefined) this.#pending.set(index, { ...pending, isAgreed: true });
  }

  /** Deletes the snapshots up to `index`, each record before its database. */
  async removeUpTo(index: number): Promise<void> {
    await this.#remove(found => found <= index);
  }

  async #remove(isObsolete: (index: number) => boolean): Promise<void> {
    const removed = [...this.#pending.values()].filter(({ position }) =>
      isObsolete(position.index),
    );
    for (const { position } of removed) this.#pending.delete(position.index);
    for (const path of removed.flatMap(pathsOf)) await rm(path, { force: true });
  }

  async #read(name: string, names: readonly string[]): Promise<void> {
    const [, index, term] = RECORD_NAME.exec(name) ?? [];
    if (index === undefined || term === undefined) return;
    const position = { index: Number(index), term: Number(term) };
    if (!names.includes(`${nameOf(position)}.db`)) return;
    const { members, rows = 0 } = JSON.parse(await readFile(join(this.#dir, name), 'utf8')) as {
      members: string | null;
      rows?: number;
    };
    this.#pending.set(position.index, {
      position,
      file: join(this.#dir, `${nameOf(position)}.db`),
      membership: members === null ? undefined : decodeMembership(members),
      rows,
    });
  }
}

function nameOf({ index, term }: Position): string {
  return `${index}-${term}`;
}

function pathsOf({ file }: PendingSnapshot): string[] {
  return [file.replace(/\.db$/, '.json'), file];
}
