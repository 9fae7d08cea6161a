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
 * The layout of the data directory. Read this file first, then storage.ts. A directory written by
 * any released version can be opened in full.
 */

/**
 * The files and folders that etcd-syncer creates in a data directory. The `lock` socket
 * (src/storage/log/lock.ts) sits next to them and keeps a second process out.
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

/**
 * Not in NAMES: like the lock, it belongs to the running process and must survive when the
 * directory is emptied.
 */
export const ADMIN_SOCKET = 'admin.sock';

/** Prefixes of file names that end with a cluster ID or a learner's member ID. */
const FORMER_STATE = 'former-state-';
const SEAT_LEFT = 'seat-left-';
const SEAT_PROMOTED = 'seat-promoted-';

/** A history is identified by a Unix time in milliseconds; see `judgeHistory`. */
const HISTORY: Format<number> = {
  parse: text => {
    if (/^\d+\s*$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
    throw new Error('it does not contain a valid history ID');
  },
  print: history => `${history}\n`,
};

/**
 * Gives access to a data directory. Folders are exposed as paths, since `SegmentedLog`, `State`,
 * `PendingSnapshots` and `HeldAuthFiles` own their formats. Small files are exposed as typed
 * values. Nothing is opened or created until it is used, so the directory may belong to another
 * process or not exist yet.
 */
export class DataDir {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  toString(): string {
    return this.path;
  }

  /**
   * Creates and locks the directory, then removes what a crash left behind. Throws LOG_LOCKED if
   * another process holds it, and DATA_DIR on other failures.
   */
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

  /** The raft log: received entries and the hard state. */
  get log(): string {
    return this.#at('log');
  }

  /** With --source=watch: the log of received revisions. */
  get watch(): string {
    return this.#at('watch');
  }

  /** The source's state, as far as the destination has it. */
  get state(): string {
    return this.#at('state');
  }

  /** Snapshots from the leader that have not been loaded yet. */
  get snapshots(): string {
    return this.#at('snapshots');
  }

  /**
   * Key snapshots, built locally for sources that send no database file, that have not been loaded
   * yet.
   */
  get pictures(): string {
    return this.#at('pictures');
  }

  /** User and role changes that were not replicated. */
  get heldAuth(): string {
    return this.#at('heldAuth');
  }

  /** Files from a former history, moved here to be deleted. */
  get former(): string {
    return this.#at('former');
  }

  /** With --ha: the copy of the state that is being sent to a passive instance. */
  get stateCopy(): string {
    return this.#at('stateCopy');
  }

  /** With --ha: the copy of the active instance's state that is being received. */
  get stateReceived(): string {
    return this.#at('stateReceived');
  }

  /**
   * The state from a cluster's former history, kept until the destination has been resynchronized.
   */
  formerStateOf(clusterId: bigint): string {
    return join(this.path, `${FORMER_STATE}${clusterId.toString(16)}`);
  }

  async findFormerState(): Promise<{ dir: string; clusterId: string } | undefined> {
    const name = (await readdir(this.path)).find(one => one.startsWith(FORMER_STATE));
    if (name === undefined) return undefined;
    return { dir: join(this.path, name), clusterId: name.slice(FORMER_STATE.length) };
  }

  /** The learner that the directory belongs to. */
  get identity(): Slot<Identity> {
    return this.#slot('identity', IDENTITY);
  }

  /**
   * The source history that the directory belongs to (see `judgeHistory`). A missing file means the
   * first one.
   */
  get history(): Slot<number> {
    return this.#slot('history', HISTORY);
  }

  /** Present if replication stopped because the source lost committed entries. Holds the reason. */
  get sourceDiverged(): Slot<string> {
    return this.#slot('sourceDiverged', LINE);
  }

  /** With --mode=replica: the mapping from source entries to positions in the standby's log. */
  get standby(): string {
    return this.#at('standby');
  }

  /** With --mode=replica: the standby's own snapshot, while a failover cancels its watches. */
  get standbySnapshot(): string {
    return this.#at('standbySnapshot');
  }

  /** With --mode=replica: the difference that was found between the source and the standby. */
  get standbyDiverged(): Slot<string> {
    return this.#slot('standbyDiverged', LINE);
  }

  /** With --mode=replica: present once the standby is promoted and elects its own leader. */
  get standbyPromoted(): Slot<string> {
    return this.#slot('standbyPromoted', LINE);
  }

  /**
   * With --source=zookeeper: the znodes that the state was read from. A missing file means all of
   * them.
   */
  get ensembleScope(): string {
    return this.#at('ensembleScope');
  }

  /** The members' last known etcd versions, which determine what an entry does. */
  get sourceVersions(): Slot<KnownVersions> {
    return this.#slot('sourceVersions', VERSIONS);
  }

  /** The readings chosen for ambiguous entries. */
  get settledReadings(): Slot<SettledEntries> {
    return this.#slot('settledReadings', SETTLED);
  }

  /** The time of the last contact with the source. */
  get sourceHeard(): LastHeard {
    return new LastHeard(this.#at('sourceHeard'));
  }

  /** The last time this instance had everything that the source had committed. */
  get sourceLevel(): LastHeard {
    return new LastHeard(this.#at('sourceLevel'));
  }

  /** Learners that `leave` removed permanently. */
  get seatsLeft(): SeatNotes {
    return new SeatNotes(join(this.path, SEAT_LEFT), 'given up by `etcd-syncer leave`');
  }

  /**
   * Learners that were promoted to voter. A tool that promotes every learner would promote a
   * replacement too, and each time the source would briefly depend on etcd-syncer's vote.
   */
  get seatsPromoted(): SeatNotes {
    return new SeatNotes(join(this.path, SEAT_PROMOTED), 'made a voter of the source');
  }

  /**
   * Returns the cluster ID of the source that the directory belongs to, or undefined for a new
   * directory. An instance that was never active has no identity file but must be able to start
   * while the source is down, so the ID is then read from its log.
   */
  async clusterId(): Promise<bigint | undefined> {
    const identity = await this.identity.read();
    if (identity !== undefined) return identity.clusterId;
    return (await clusterOfLog(this.log)) ?? (await clusterOfLog(this.watch));
  }

  /**
   * Returns the directory's unique ID among the --ha instances, creating it durably on the first
   * call. The ID lasts as long as the directory, because the entries that a learner acknowledged
   * exist in that directory only.
   */
  async replicaId(): Promise<string> {
    const slot = this.#slot('replicaId', LINE);
    const found = await slot.read();
    if (found !== undefined && /^[0-9a-f-]{36}$/.test(found)) return found;
    const made = randomUUID();
    await slot.write(made);
    return made;
  }

  /** Returns true if etcd-syncer created the file or folder with this name. */
  isOurs(name: string): boolean {
    const isNote = name.startsWith(SEAT_LEFT) || name.startsWith(SEAT_PROMOTED);
    return isNote || Object.values(NAMES).some(ours => name === ours);
  }

  /**
   * Removes partial state copies, partial snapshots and files from a former history, which may have
   * filled the disk.
   */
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

/** Returns undefined if there is no log. */
async function clusterOfLog(dir: string): Promise<bigint | undefined> {
  try {
    return await readLogCluster(dir);
  } catch (error) {
    if (error instanceof SyncerError) throw error;
    if (systemCode(error) === 'ENOENT') return undefined;
    throw new SyncerError('DATA_DIR', `${dir}: ${errorText(error)}`, {}, { cause: error });
  }
}
