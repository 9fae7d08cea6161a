import { createHash } from 'node:crypto';
import {
  closeSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { errorText, SyncerError } from '../../../base/errors/errors.ts';
import { syncDirectorySync } from '../../../base/util/files.ts';

const SUFFIX = '.json';
/** A directory that was modified more recently than this may change again without a new mtime. */
const MTIME_RESOLUTION_NS = 1_000_000_000n;

/**
 * A "held" change: a change to users or roles that could not be replicated, and that replication
 * has moved past. It is shown in the status until it is resolved, either by a later successful
 * change or by an operator with `auth settle`.
 */
export interface HeldAuth {
  readonly code: 'AUTH_HELD' | 'AUTH_PASSWORD_UNKNOWN';
  /** Describes the change and why it was not replicated. */
  readonly what: string;
  /** The user or role that the change concerns, as `auth settle` names it; see subjectOf. */
  readonly subject: string;
}

/** A held item in its stored form. */
export interface HeldAuthRecord extends HeldAuth {
  /** ISO 8601. */
  readonly since: string;
}

/** Stores held changes until they are resolved. */
export interface HeldAuthStore {
  /** Oldest first. */
  readonly items: readonly HeldAuthRecord[];
  /** Stores an item. Returns false if it is already held. */
  hold(item: HeldAuth): boolean;
  /**
   * Drops all items of a subject, or only those with this code and text. Returns the number
   * dropped.
   */
  resolve(subject: string, code?: HeldAuth['code'], what?: string): number;
}

/**
 * Stores held changes in a directory, one file each. They survive restarts, and `auth settle` can
 * remove them while etcd-syncer is running, because the directory is reread whenever it changes. No
 * lock is needed: only the replicating process writes files, and removing one twice is harmless.
 * File system failures are thrown as DATA_DIR.
 */
export class HeldAuthFiles implements HeldAuthStore {
  readonly #dir: string;
  #items: readonly HeldAuthRecord[] = [];
  /** The directory's mtime when `#items` was read. -1n forces another read. */
  #cachedMtimeNs = -1n;

  /** @param dir created when the first item is stored */
  constructor(dir: string) {
    this.#dir = dir;
  }

  get items(): readonly HeldAuthRecord[] {
    const mtimeNs = this.#modifiedAt();
    if (mtimeNs === undefined) return [];
    if (mtimeNs !== this.#cachedMtimeNs) {
      this.#items = this.#read();
      const isStable = BigInt(Date.now()) * 1_000_000n - mtimeNs > MTIME_RESOLUTION_NS;
      this.#cachedMtimeNs = isStable ? mtimeNs : -1n;
    }
    return this.#items;
  }

  #modifiedAt(): bigint | undefined {
    try {
      return statSync(this.#dir, { bigint: true, throwIfNoEntry: false })?.mtimeNs;
    } catch (error) {
      const text = `${this.#dir}: ${errorText(error)}`;
      throw new SyncerError('DATA_DIR', text, {}, { cause: error });
    }
  }

  /** The item is durable on return, so the checkpoint may then advance past the change. */
  hold(item: HeldAuth, since = new Date().toISOString()): boolean {
    if (this.items.some(held => isSame(held, item))) return false;
    const record: HeldAuthRecord = { ...item, since };
    this.#cachedMtimeNs = -1n;
    try {
      mkdirSync(this.#dir, { recursive: true, mode: 0o700 });
      syncDirectorySync(dirname(this.#dir));
      const path = this.#path(item);
      const file = openSync(`${path}.tmp`, 'w', 0o600);
      try {
        writeFileSync(file, `${JSON.stringify(record)}\n`);
        fsyncSync(file);
      } finally {
        closeSync(file);
      }
      renameSync(`${path}.tmp`, path);
      try {
        syncDirectorySync(this.#dir);
      } catch (error) {
        // A retry would take the file for durable.
        rmSync(path);
        throw error;
      }
    } catch (error) {
      throw this.#dataDirError(error);
    }
    return true;
  }

  /**
   * On a passive --ha instance: replaces the held items with those of the active instance,
   * preserving their `since`.
   */
  replace(items: readonly HeldAuthRecord[]): void {
    for (const { subject, code, what } of this.items) {
      if (!items.some(item => isSame(item, { subject, code, what })))
        this.#remove({ subject, code, what });
    }
    for (const item of items) this.hold(item, item.since);
  }

  resolve(subject: string, code?: HeldAuth['code'], what?: string): number {
    const resolved = this.items.filter(
      held =>
        held.subject === subject &&
        (code === undefined || held.code === code) &&
        (what === undefined || held.what === what),
    );
    for (const item of resolved) this.#remove(item);
    return resolved.length;
  }

  #remove(item: HeldAuth): void {
    try {
      rmSync(this.#path(item), { force: true });
    } catch (error) {
      throw this.#dataDirError(error);
    }
    this.#cachedMtimeNs = -1n;
  }

  #read(): HeldAuthRecord[] {
    try {
      return readdirSync(this.#dir)
        .filter(name => name.endsWith(SUFFIX))
        .flatMap(name => this.#readOne(join(this.#dir, name)))
        .sort((a, b) => (a.since < b.since ? -1 : a.since > b.since ? 1 : 0));
    } catch (error) {
      throw this.#dataDirError(error);
    }
  }

  /** Returns an empty array if the item was resolved after the directory was listed. */
  #readOne(path: string): HeldAuthRecord[] {
    try {
      return [JSON.parse(readFileSync(path, 'utf8')) as HeldAuthRecord];
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
      throw error;
    }
  }

  /**
   * Files are named by a hash, because user and role names may be too long for a file name and may
   * contain any character.
   */
  #path({ code, what }: HeldAuth): string {
    const name = createHash('sha256').update(`${code}\n${what}`).digest('hex').slice(0, 32);
    return join(this.#dir, `${name}${SUFFIX}`);
  }

  #dataDirError(error: unknown): SyncerError {
    return new SyncerError('DATA_DIR', `${this.#dir}: ${errorText(error)}`, {}, { cause: error });
  }
}

function isSame(a: HeldAuth, b: HeldAuth): boolean {
  return a.code === b.code && a.what === b.what;
}
