import { randomUUID } from 'node:crypto';
import { mkdir, readdir, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { errorText, SyncerError, systemCode } from '../../base/errors/errors.ts';
import { type DirectoryLock, lockDirectory } from '../log/lock.ts';
import { readLogCluster } from '../log/recover.ts';
import { PendingSnapshots } from '../snapshot/pending-snapshots.ts';
import { IDENTITY, type Identity } from './identity.ts';
import { type KnownVersions, VERSIONS } from './known-versions.ts';
import { LastHeard } from './last-heard.ts';
import { SETTLED, type SettledEntries } from './resolved-entries.ts';
import { type Format, LINE, SeatNotes, Slot } from './slot.ts';

/*
 * The data directory, which files it has and what each is for. Read this file, then storage.ts. A
 * directory written by any released version can be opened in full.
 */

/**
 * Names of all that we make in a data directory. Beside them the socket `lock` (`src/storage/log/lock.ts`) keeps a second
 * process out.
 */
const NAMES = {
  log: 'log',
  watch: 'watch',
  state: 'state',
  snapshots: 'snapshot',
  pictures: 'picture',
  heldAuth: 'auth-held',
  former: 'former',
  stateCopy: 'state-copy',
  stateReceived: 'state-received',
  identity: 'identity.json',
  history: 'history',
  replicaId: 'replica-id',
  sourceDiverged: 'source-diverged',
  standby: 'standby.json',
  standbySnapshot: 'standby-snapshot.db',
  standbyDiverged: 'standby-diverged',
  standbyPromoted: 'standby-promoted',
  ensembleScope: 'ensemble-scope.json',
  sourceVersions: 'source-versions.json',
  settledReadings: 'settled-readings.json',
  sourceHeard: 'source-heard',
  sourceLevel: 'source-level',
} as const;

/** Not among NAMES: like the lock, it belongs to the running process and must survive when the directory is emptied. */
export const ADMIN_SOCKET = 'admin.sock';

/** Prefixes of file names that end with the ID of a cluster or a seat. */
const FORMER_STATE = 'former-state-';
const SEAT_LEFT = 'seat-left-';
const SEAT_PROMOTED = 'seat-promoted-';

/** The name of a history, a Unix time in milliseconds: see judgeHistory. */
const HISTORY: Format<number> = {
  parse: text => {
    if (/^\d+\s*$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
    throw new Error('it does not name a history of the source');
  },
  print: history => `${history}\n`,
};

/**
 * A data directory: its folders by their paths, whose formats SegmentedLog, State, PendingSnapshots and HeldAuthFiles know,
 * and its small files with what stands in them. Nothing is opened or made before it is asked for, so that this may as well be
 * the directory of another process, or none yet.
 */
export class DataDir {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  /** For messages. */
  toString(): string {
    return this.path;
  }

  /** Makes and locks the directory, and frees what a crash left there. Errors: DATA_DIR, LOG_LOCKED. */
  async lock(): Promise<DirectoryLock> {
    try {
      await mkdir(this.path, { recursive: true, mode: 0o700 });
      const lock = await lockDirectory(this.path);
      try {
        await this.#removeBrokenOff();
      } catch (error) {
        await lock.release();
        throw error;
      }
      return lock;
    } catch (error) {
      if (error instanceof SyncerError) throw error;
      throw new SyncerError('DATA_DIR', `${this.path}: ${errorText(error)}`, {}, { cause: error });
    }
  }

  /** The Unix socket through which local commands administer the process that holds the lock. */
  get adminSocket(): string {
    return join(this.path, ADMIN_SOCKET);
  }

  /** Entries received, and what raft must not forget. */
  get log(): string {
    return this.#at('log');
  }

  /** With --source=watch: the log of the revisions received. */
  get watch(): string {
    return this.#at('watch');
  }

  /** The source's state as the destination has it. */
  get state(): string {
    return this.#at('state');
  }

  /** Databases that the leader has sent and that are not loaded yet. */
  get snapshots(): string {
    return this.#at('snapshots');
  }

  /** Databases that were built here from the answers of a source without a seat, and are not loaded yet. */
  get pictures(): string {
    return this.#at('pictures');
  }

  /** Changes of users and roles that were not carried over. */
  get heldAuth(): string {
    return this.#at('heldAuth');
  }

  /** Files of a former history, moved here to be deleted. */
  get former(): string {
    return this.#at('former');
  }

  /** With --ha: the copy of the state that a standby is sent. */
  get stateCopy(): string {
    return this.#at('stateCopy');
  }

  /** With --ha: the copy of the writer's state, as far as it was received. */
  get stateReceived(): string {
    return this.#at('stateReceived');
  }

  /** The state that a cluster had in a former history, until the destination was compared. */
  formerStateOf(clusterId: bigint): string {
    return join(this.path, `${FORMER_STATE}${clusterId.toString(16)}`);
  }

  /** undefined = there is none. Errors: those of the file system. */
  async findFormerState(): Promise<{ dir: string; clusterId: string } | undefined> {
    const name = (await readdir(this.path)).find(one => one.startsWith(FORMER_STATE));
    if (name === undefined) return undefined;
    return { dir: join(this.path, name), clusterId: name.slice(FORMER_STATE.length) };
  }

  /** The seat that the directory was made for. */
  get identity(): Slot<Identity> {
    return this.#slot('identity', IDENTITY);
  }

  /** The source's history that the directory belongs to (see judgeHistory); no file = the first one. */
  get history(): Slot<number> {
    return this.#slot('history', HISTORY);
  }

  /** Why the source is not followed any more: it has lost what it had committed. */
  get sourceDiverged(): Slot<string> {
    return this.#slot('sourceDiverged', LINE);
  }

  /** With --mode=replica: which entry stands where in the standby's log. */
  get standby(): string {
    return this.#at('standby');
  }

  /** With --mode=replica: the standby's own snapshot, while a failover cancels its watches. */
  get standbySnapshot(): string {
    return this.#at('standbySnapshot');
  }

  /** With --mode=replica: the difference that was found between source and standby. */
  get standbyDiverged(): Slot<string> {
    return this.#slot('standbyDiverged', LINE);
  }

  /** With --mode=replica: the standby leads itself. */
  get standbyPromoted(): Slot<string> {
    return this.#slot('standbyPromoted', LINE);
  }

  /** With --source=zookeeper: the nodes that the state was read from; no file = all. */
  get ensembleScope(): string {
    return this.#at('ensembleScope');
  }

  /** The etcd versions that the members ran last: the effect of an entry depends on them. */
  get sourceVersions(): Slot<KnownVersions> {
    return this.#slot('sourceVersions', VERSIONS);
  }

  /** The readings chosen for entries on which members disagree. */
  get settledReadings(): Slot<SettledEntries> {
    return this.#slot('settledReadings', SETTLED);
  }

  /** When the source was heard last. */
  get sourceHeard(): LastHeard {
    return new LastHeard(this.#at('sourceHeard'));
  }

  /** When we last had all that the source had committed. */
  get sourceLevel(): LastHeard {
    return new LastHeard(this.#at('sourceLevel'));
  }

  /** Seats that `leave` has given up for good. */
  get seatsLeft(): SeatNotes {
    return new SeatNotes(join(this.path, SEAT_LEFT), 'given up by `etcd-syncer leave`');
  }

  /**
   * Seats that somebody has made voters. A tool that promotes every learner would promote the next seat, too, and each
   * time the source needs a vote of ours for a moment.
   */
  get seatsPromoted(): SeatNotes {
    return new SeatNotes(join(this.path, SEAT_PROMOTED), 'made a voter of the source');
  }

  /**
   * The ID of the source that the directory belongs to; undefined in a new one. A replica that never wrote has had no
   * seat, so the ID is then read from its log: it must be able to start when the source is gone. Errors: DATA_DIR,
   * LOG_FORMAT.
   */
  async clusterId(): Promise<bigint | undefined> {
    const identity = await this.identity.read();
    if (identity !== undefined) return identity.clusterId;
    return (await clusterOfLog(this.log)) ?? (await clusterOfLog(this.watch));
  }

  /**
   * Names the directory among all replicas, for as long as it lives: what was acknowledged on a seat lies in one data
   * directory and in no other. Made durably at the first call. Errors: DATA_DIR.
   */
  async replicaId(): Promise<string> {
    const slot = this.#slot('replicaId', LINE);
    const found = await slot.read();
    if (found !== undefined && /^[0-9a-f-]{36}$/.test(found)) return found;
    const made = randomUUID();
    await slot.write(made);
    return made;
  }

  /** Returns true when a file or folder of this name in the directory is ours; all else belongs to others. */
  isOurs(name: string): boolean {
    const isNote = name.startsWith(SEAT_LEFT) || name.startsWith(SEAT_PROMOTED);
    return isNote || Object.values(NAMES).some(ours => name === ours);
  }

  /** Removes half-transferred copies and snapshots, and files of a former history: they may have filled the disk. */
  async #removeBrokenOff(): Promise<void> {
    for (const dir of [this.stateCopy, this.stateReceived, this.former])
      await rm(dir, { recursive: true, force: true });
    const there = await readdir(this.path);
    for (const dir of [this.snapshots, this.pictures])
      if (there.includes(basename(dir))) await PendingSnapshots.open(dir);
  }

  #at(name: keyof typeof NAMES): string {
    return join(this.path, NAMES[name]);
  }

  #slot<Value>(name: keyof typeof NAMES, format: Format<Value>): Slot<Value> {
    return new Slot(this.#at(name), format);
  }
}

/** undefined = there is no log. */
async function clusterOfLog(dir: string): Promise<bigint | undefined> {
  try {
    return await readLogCluster(dir);
  } catch (error) {
    if (error instanceof SyncerError) throw error;
    if (systemCode(error) === 'ENOENT') return undefined;
    throw new SyncerError('DATA_DIR', `${dir}: ${errorText(error)}`, {}, { cause: error });
  }
}
