import { randomUUID } from 'node:crypto';
import { readdir, rename, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { errorText, SyncerError, systemCode } from '../../base/errors/errors.ts';
import type { KnownAddresses } from '../../base/net/resolver.ts';
import { makeDirectory, syncDirectory } from '../../base/util/files.ts';
import { type DirectoryLock, lockDirectory } from '../log/lock.ts';
import { readLogCluster } from '../log/recover.ts';
import { PendingSnapshots } from '../snapshot/pending-snapshots.ts';
import {
  AtomicFile,
  type FileFormat,
  LearnerMarkers,
  LINE_FORMAT,
  TEXT_FORMAT,
} from './atomic-file.ts';
import { BALLAST_FILE, Ballast } from './ballast.ts';
import { CHOSEN_READINGS_FORMAT, type ResolvedEntries } from './chosen-readings.ts';
import { CLUSTER_IDS_FORMAT, type StoredClusterIds } from './cluster-ids.ts';
import { IDENTITY_FORMAT, type Identity } from './identity.ts';
import { ADDRESSES_FORMAT } from './known-addresses.ts';
import { type KnownVersions, VERSIONS_FORMAT } from './known-versions.ts';
import { LEARNER_URLS_FORMAT, type LearnerUrls } from './learner-urls.ts';
import { MEMBER_NAMES_FORMAT, type MemberNames } from './member-names.ts';
import { SEEN_REVISION_FORMAT, type SeenRevision } from './seen-revision.ts';
import { DIRECTION_FORMAT, type StoredDirection } from './stored-direction.ts';
import { TimestampFile } from './timestamp-file.ts';

/*
 * The layout of the data directory. Read this file first, then storage.ts. A directory written by
 * any released version can be opened in full, so file names never change; the getters explain them.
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
  keySnapshots: 'picture',
  heldAuth: 'auth-held',
  former: 'former',
  stateCopy: 'state-copy',
  stateReceived: 'state-received',
  identity: 'identity.json',
  history: 'history',
  replicaId: 'replica-id',
  sourceDiverged: 'source-diverged',
  learnerUrls: 'learner-urls.json',
  standby: 'standby.json',
  standbySnapshot: 'standby-snapshot.db',
  standbyDiverged: 'standby-diverged',
  standbyDiffers: 'standby-differs',
  standbyRejected: 'standby-rejected',
  standbyPromoted: 'standby-promoted',
  promotionFacts: 'standby-promotion.json',
  standbySaved: 'standby-saved',
  ensembleScope: 'ensemble-scope.json',
  sourceVersions: 'source-versions.json',
  chosenReadings: 'settled-readings.json',
  sourceHeard: 'source-heard',
  sourceLevel: 'source-level',
  seenRevision: 'seen-revision.json',
  mirrorRehearsal: 'mirror-rehearsal.json',
  mirrorUndo: 'mirror-undo.json',
  lastCheckpoint: 'last-checkpoint.json',
  lastCheck: 'last-check.json',
  contradictedMembers: 'contradicted-members.json',
  clients: 'clients.json',
  tokenIssuers: 'token-issuers.json',
  strayPut: 'stray-put.json',
  recentDeletes: 'recent-deletes.json',
  copiers: 'copiers.json',
  lastError: 'last-error.json',
  replacedLearners: 'replaced-learners.json',
  sourceVoters: 'source-voters.json',
  promotedWrites: 'promoted-writes.json',
  promotedDeletions: 'promoted-deletions.jsonl',
  oldSourceContact: 'old-source-contact.json',
} as const;

/**
 * Not in NAMES: like the lock, it belongs to the running process and must survive when the
 * directory is emptied.
 */
export const ADMIN_SOCKET = 'admin.sock';
/** Commands find services by the name of their socket, and must not find a gateway. */
export const GATEWAY_SOCKET = 'gateway.sock';

/** Likewise kept at the top of the directory, where it says which of its folders is in use. */
const SWITCHOVER_RECORD = 'switchover.json';
/** Also at the top, because it is needed to find out about a switchover. */
const INSTANCE_LIST = 'instances.json';
/** Also at the top, because they cover both directions. */
const MEMBER_LISTS = 'members.json';
const MEMBER_NAMES = 'member-names.json';
const HIGHEST_EPOCH = 'highest-epoch.json';
const CLUSTER_IDS = 'cluster-ids.json';
/** Also at the top, because an adoption may empty the directory. */
const ADOPTION_RECORD = 'adoption.json';
/** Also at the top, because it holds for every source and direction. */
const KNOWN_ADDRESSES = 'addresses.json';
/** Also at the top, because a change of direction empties the directory. */
const FAILBACK_PREFIX = 'failback-';
const MIRROR_DIRECTION = 'direction.json';
const MIRROR_FAILBACK = 'mirror-failback.json';
/** Also at the top, because commands find it by --data-dir alone. */
const STORED_OPTIONS = 'last-run.yaml';
/** Also at the top, because it dates the history and the saves, which outlive everything else. */
const RUNNING_TIME = 'running-time.json';
/** Also at the top, because it records whichever cluster is the primary. */
const WATCH_RECORD = 'watch-record';
/** Also at the top, because a resync of an archive alone empties the directory. */
const ARCHIVE_ONLY = 'archive-only';
const RESYNC_REQUEST = 'resync-request';
const OLD_SOURCE_FOLDER = /^old-source(-direction-\d+)?$/;
const DIRECTION_FOLDER = /^direction-(\d+)$/;

/** Prefixes of file names that end with a cluster ID or a learner's member ID. */
const FORMER_STATE_PREFIX = 'former-state-';
const LEFT_MARKER_PREFIX = 'seat-left-';
const PROMOTED_MARKER_PREFIX = 'seat-promoted-';

/** A history is identified by a Unix time in milliseconds; see `validateHistory`. */
const HISTORY_FORMAT: FileFormat<number> = {
  parse: text => {
    if (/^\d+\s*$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
    throw new Error('it does not contain a valid history ID');
  },
  print: history => `${history}\n`,
};

const REVISION_FORMAT: FileFormat<number> = {
  parse: text => {
    const { format, revision } = JSON.parse(text);
    if (format === 1 && Number.isSafeInteger(revision)) return revision;
    throw new Error('it does not contain a valid revision');
  },
  print: revision => `${JSON.stringify({ format: 1, revision })}\n`,
};

/**
 * Gives access to a data directory. Folders are exposed as paths, since `SegmentedLog`, `State`,
 * `PendingSnapshots` and `HeldAuthFiles` own their formats. Small files are exposed as typed
 * values. Nothing is opened or created until it is used, so the directory may belong to another
 * process or not exist yet.
 */
export class DataDir {
  readonly path: string;
  readonly #root: DataDir | undefined;
  readonly socketName: string;

  constructor(path: string, root?: DataDir, socketName = ADMIN_SOCKET) {
    this.path = path;
    this.#root = root;
    this.socketName = socketName;
  }

  /** --data-dir itself, of which this directory is a folder after a switchover. */
  get root(): DataDir {
    return this.#root ?? this;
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
      await makeDirectory(this.path);
      await this.ballast.makeRoom();
      const lock = await lockDirectory(this.path);
      try {
        await this.#removeIncomplete();
        await this.#syncRecords();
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
    return join(this.root.path, this.socketName);
  }

  /** A gateway's folder has its own lock, so the service can run in the same directory. */
  get gateway(): DataDir {
    return new DataDir(join(this.root.path, 'gateway'), undefined, GATEWAY_SOCKET);
  }

  /** The separate --data-dir that `init` suggests for a gateway on the service's host. */
  get suggestedForGateway(): DataDir {
    return new DataDir(`${this.root.path}-gateway`);
  }

  /** With --mode=replica: the direction of replication, and any unfinished switchover. */
  get switchover(): string {
    return join(this.root.path, SWITCHOVER_RECORD);
  }

  /** With --mode=mirror: the step of an unfinished failback. */
  get mirrorFailback(): string {
    return join(this.root.path, MIRROR_FAILBACK);
  }

  /** With --mode=mirror: the direction of replication, once there has been a failback. */
  get direction(): AtomicFile<StoredDirection> {
    return new AtomicFile(join(this.root.path, MIRROR_DIRECTION), DIRECTION_FORMAT);
  }

  /** The options that `run` was last started with, as a configuration file without secrets. */
  get options(): AtomicFile<string> {
    return new AtomicFile(join(this.root.path, STORED_OPTIONS), TEXT_FORMAT);
  }

  /** Present once a service with an archive and no standby has used the directory. */
  get archiveOnly(): AtomicFile<string> {
    return new AtomicFile(join(this.root.path, ARCHIVE_ONLY), LINE_FORMAT);
  }

  /** The reason for a `resync` that such a service has yet to carry out. */
  get resyncRequest(): AtomicFile<string> {
    return new AtomicFile(join(this.root.path, RESYNC_REQUEST), LINE_FORMAT);
  }

  /** The room that is kept for ending a rehearsal. */
  get ballast(): Ballast {
    return new Ballast(this.root.path);
  }

  /** With --mode=replica: an unfinished adoption. */
  get adoption(): string {
    return join(this.root.path, ADOPTION_RECORD);
  }

  /** With --mode=replica: the last known members of both clusters. */
  get members(): string {
    return join(this.root.path, MEMBER_LISTS);
  }

  /** With --mode=mirror: the last known members of both clusters, which only /status uses. */
  get memberNames(): AtomicFile<MemberNames> {
    return new AtomicFile(join(this.root.path, MEMBER_NAMES), MEMBER_NAMES_FORMAT);
  }

  /** Which cluster each list of endpoints stands for, so that any other there is skipped. */
  get clusterIds(): AtomicFile<StoredClusterIds> {
    return new AtomicFile(join(this.root.path, CLUSTER_IDS), CLUSTER_IDS_FORMAT);
  }

  /** The highest epoch of the primary record that has been read or written. */
  get highestEpoch(): string {
    return join(this.root.path, HIGHEST_EPOCH);
  }

  /** The last good addresses of host names, for when no name server responds. */
  get addresses(): AtomicFile<KnownAddresses> {
    return new AtomicFile(join(this.root.path, KNOWN_ADDRESSES), ADDRESSES_FORMAT);
  }

  /** With --mode=replica and --ha: the URLs of the other instances. */
  get instances(): string {
    return join(this.root.path, INSTANCE_LIST);
  }

  /**
   * Returns the directory for replication after `count` switchovers. Each has another source, and
   * so a folder of its own.
   */
  afterSwitchovers(count: number): DataDir {
    return new DataDir(
      count === 0 ? this.root.path : join(this.root.path, `direction-${count}`),
      this.root,
    );
  }

  /** Returns the counts of switchovers that have a folder. */
  async directionCounts(): Promise<number[]> {
    const names = await readdir(this.root.path);
    return names.flatMap(name => DIRECTION_FOLDER.exec(name)?.[1] ?? []).map(Number);
  }

  /**
   * Deletes the files of all directions but the one after `count` switchovers. The first
   * direction's promotion marker stays, so that an older release refuses to start. So does the
   * survey of clients, which is there for every direction.
   */
  async removeDirectionsExcept(count: number): Promise<void> {
    const kept: readonly string[] = [NAMES.standbyPromoted, NAMES.clients];
    const isUnused = (name: string): boolean => {
      const [, number] = DIRECTION_FOLDER.exec(name) ?? [];
      if (number !== undefined) return Number(number) !== count;
      return count > 0 && !kept.includes(name) && this.ownsFile(name);
    };
    // The old source's observer may have a last write in flight.
    for (const name of (await readdir(this.root.path)).filter(isUnused))
      await rm(join(this.root.path, name), { recursive: true, force: true, maxRetries: 3 });
  }

  /**
   * Deletes the learner, the log and all other state of this direction. Saved data stays, and so do
   * the URLs of other instances' learners, which may still have to be removed.
   */
  async clear(): Promise<void> {
    const isState = (name: string): boolean => this.ownsFile(name) && name !== NAMES.learnerUrls;
    for (const name of (await readdir(this.path)).filter(isState))
      await rm(join(this.path, name), { recursive: true, force: true });
    await syncDirectory(this.path);
  }

  /**
   * Deletes the state of every direction. The history and saved data stay, the old source's under a
   * new name, so that a later promotion does not continue it. The caller must hold the lock.
   * Returns false if there was no state.
   */
  async reset(now: Date): Promise<boolean> {
    const records = [
      SWITCHOVER_RECORD,
      INSTANCE_LIST,
      MEMBER_LISTS,
      MEMBER_NAMES,
      CLUSTER_IDS,
      HIGHEST_EPOCH,
      ADOPTION_RECORD,
      KNOWN_ADDRESSES,
      MIRROR_DIRECTION,
      MIRROR_FAILBACK,
      BALLAST_FILE,
      ARCHIVE_ONLY,
      RESYNC_REQUEST,
      WATCH_RECORD,
    ];
    const isState = (name: string): boolean =>
      this.ownsFile(name) ||
      records.includes(name) ||
      DIRECTION_FOLDER.test(name) ||
      name.startsWith(FORMER_STATE_PREFIX);
    const names = await readdir(this.root.path);
    for (const name of names) {
      const path = join(this.root.path, name);
      if (isState(name)) await rm(path, { recursive: true, force: true });
      else if (OLD_SOURCE_FOLDER.test(name)) await rename(path, `${path}-${timestampOf(now)}`);
    }
    await syncDirectory(this.root.path);
    return names.some(name => isState(name) || OLD_SOURCE_FOLDER.test(name));
  }

  /** Where `adopt --overwrite` of 0.5.0 and earlier saved the destination's data. Only the operator deletes it. */
  overwrittenFolder(startedAt: Date): string {
    return join(this.root.path, `overwritten-${timestampOf(startedAt)}`);
  }

  /** Where a failback or an undo saves the data that it discards. Once complete, only the operator deletes it. */
  failbackFolder(startedAt: Date): string {
    return join(this.root.path, `${FAILBACK_PREFIX}${timestampOf(startedAt)}`);
  }

  /** Lists those folders, newest first. */
  async failbackFolders(): Promise<readonly string[]> {
    const names = (await readdir(this.root.path)).filter(name => name.startsWith(FAILBACK_PREFIX));
    return names
      .sort()
      .reverse()
      .map(name => join(this.root.path, name));
  }

  /** Where the service saves a standby's data before it replaces it; see src/storage/saves. */
  get saves(): string {
    return join(this.root.path, 'saves');
  }

  /**
   * The changes that only the old source has, saved after a promotion. The folder outlives its
   * direction, because a failback on another instance may lack them. Only the operator deletes it.
   */
  get oldSource(): string {
    const suffix = this.path === this.root.path ? '' : `-${basename(this.path)}`;
    return join(this.root.path, `old-source${suffix}`);
  }

  /**
   * What --history-retention keeps (src/history). It outlives a direction and a `resync`, because
   * those may be what the operator needs to go back from.
   */
  get timelines(): string {
    return join(this.root.path, 'timelines');
  }

  /** The bases on their way to the archive. Like the archive's other files, it outlives a direction. */
  get archiveSpool(): string {
    return join(this.root.path, 'archive-spool');
  }

  /** The operator's permission for the archive to follow a restored or replaced primary. */
  get archiveConsent(): string {
    return join(this.root.path, 'archive-consent');
  }

  /** Left by a failed `check`, so that the service proves the archive now. */
  get proofRequest(): string {
    return join(this.root.path, 'archive-proof-request');
  }

  /** A recent slice that was stored in the archive. */
  get archivedSlice(): string {
    return join(this.root.path, 'archived-slice.json');
  }

  /** The log through which a watch feeds the history (src/watch/record). */
  get watchRecord(): string {
    return join(this.root.path, WATCH_RECORD);
  }

  /** When the service has run, by which files expire: see running-time.ts. */
  get runningTime(): string {
    return join(this.root.path, RUNNING_TIME);
  }

  /** An observation that replication does not depend on: see evidence-file.ts. */
  evidence(
    name:
      | 'lastCheck'
      | 'contradictedMembers'
      | 'lastError'
      | 'strayPut'
      | 'promotedWrites'
      | 'promotedDeletions'
      | 'oldSourceContact'
      | 'clients'
      | 'tokenIssuers'
      | 'recentDeletes'
      | 'replacedLearners'
      | 'sourceVoters'
      | 'copiers',
  ): string {
    return this.#pathOf(name);
  }

  /** With --mode=mirror: the rehearsal in progress. */
  get mirrorRehearsal(): string {
    return this.#pathOf('mirrorRehearsal');
  }

  /** With --mode=mirror: the progress of an unfinished `rehearse --end` or `promote --undo`. */
  get mirrorUndo(): string {
    return this.#pathOf('mirrorUndo');
  }

  /** With --mode=mirror: what the destination's checkpoint said last. */
  get lastCheckpoint(): string {
    return this.#pathOf('lastCheckpoint');
  }

  /** The raft log: received entries and the hard state. */
  get log(): string {
    return this.#pathOf('log');
  }

  /** With --source=watch: the log of received revisions. */
  get watch(): string {
    return this.#pathOf('watch');
  }

  /** The source's state, as far as the destination has it. */
  get state(): string {
    return this.#pathOf('state');
  }

  /** Snapshots from the leader that have not been loaded yet. */
  get snapshots(): string {
    return this.#pathOf('snapshots');
  }

  /**
   * Key snapshots, built locally for sources that send no database file, that have not been loaded
   * yet.
   */
  get keySnapshots(): string {
    return this.#pathOf('keySnapshots');
  }

  /** User and role changes that were not replicated. */
  get heldAuth(): string {
    return this.#pathOf('heldAuth');
  }

  /** Files from a former history, moved here to be deleted. */
  get former(): string {
    return this.#pathOf('former');
  }

  /** With --ha: the copy of the state that is being sent to a passive instance. */
  get stateCopy(): string {
    return this.#pathOf('stateCopy');
  }

  /** With --ha: the copy of the active instance's state that is being received. */
  get stateReceived(): string {
    return this.#pathOf('stateReceived');
  }

  /**
   * The state from a cluster's former history, kept until the destination has been resynchronized.
   */
  formerStateOf(clusterId: bigint): string {
    return join(this.path, `${FORMER_STATE_PREFIX}${clusterId.toString(16)}`);
  }

  async findFormerState(): Promise<{ dir: string; clusterId: string } | undefined> {
    const name = (await readdir(this.path)).find(entry => entry.startsWith(FORMER_STATE_PREFIX));
    if (name === undefined) return undefined;
    return { dir: join(this.path, name), clusterId: name.slice(FORMER_STATE_PREFIX.length) };
  }

  /** The learner that the directory belongs to. */
  get identity(): AtomicFile<Identity> {
    return this.#file('identity', IDENTITY_FORMAT);
  }

  /**
   * The source history that the directory belongs to (see `validateHistory`). A missing file means the
   * first one.
   */
  get history(): AtomicFile<number> {
    return this.#file('history', HISTORY_FORMAT);
  }

  /** Present if replication stopped because the source lost committed entries. Holds the reason. */
  get sourceDiverged(): AtomicFile<string> {
    return this.#file('sourceDiverged', LINE_FORMAT);
  }

  /** With --mode=replica and --ha: the URLs by which other instances' learners are recognized. */
  get learnerUrls(): AtomicFile<LearnerUrls> {
    return this.#file('learnerUrls', LEARNER_URLS_FORMAT);
  }

  /** With --mode=replica: the mapping from source entries to positions in the standby's log. */
  get standby(): string {
    return this.#pathOf('standby');
  }

  /**
   * With --mode=replica: a snapshot of the standby's own data, which exists only while a failover
   * cancels the standby's watches.
   */
  get standbySnapshot(): string {
    return this.#pathOf('standbySnapshot');
  }

  /** With --mode=replica: the difference that was found between the source and the standby. */
  get standbyDiverged(): AtomicFile<string> {
    return this.#file('standbyDiverged', LINE_FORMAT);
  }

  /** Like `standbyDiverged`, but replication continues, and equal hashes remove it. */
  get standbyDiffers(): AtomicFile<string> {
    return this.#file('standbyDiffers', LINE_FORMAT);
  }

  /** Identifies the last hold after a rehearsal that has rejected a client's write. */
  get standbyRejected(): AtomicFile<string> {
    return this.#file('standbyRejected', LINE_FORMAT);
  }

  /** With --mode=replica: present once the standby is promoted and elects its own leader. */
  get standbyPromoted(): AtomicFile<string> {
    return this.#file('standbyPromoted', LINE_FORMAT);
  }

  /** With --mode=replica: what a promotion stores for a later failback. */
  get promotionFacts(): string {
    return this.#pathOf('promotionFacts');
  }

  /**
   * With --mode=replica: the revision up to which a failback or an adoption has saved the standby's
   * own data, which may therefore be overwritten. Present until the standby has been seeded.
   */
  get standbySaved(): AtomicFile<number> {
    return this.#file('standbySaved', REVISION_FORMAT);
  }

  /**
   * With --source=zookeeper: the znodes that the state was read from. A missing file means all of
   * them.
   */
  get ensembleScope(): string {
    return this.#pathOf('ensembleScope');
  }

  /** The members' last known etcd versions, which determine what an entry does. */
  get sourceVersions(): AtomicFile<KnownVersions> {
    return this.#file('sourceVersions', VERSIONS_FORMAT);
  }

  /**
   * The interpretation chosen for each entry that the source's members may have applied
   * differently.
   */
  get chosenReadings(): AtomicFile<ResolvedEntries> {
    return this.#file('chosenReadings', CHOSEN_READINGS_FORMAT);
  }

  /** The time of the last contact with the source. */
  get lastContact(): TimestampFile {
    return new TimestampFile(this.#pathOf('sourceHeard'));
  }

  /** The last time this instance had everything that the source had committed. */
  get lastCaughtUp(): TimestampFile {
    return new TimestampFile(this.#pathOf('sourceLevel'));
  }

  get seenRevision(): AtomicFile<SeenRevision> {
    return this.#file('seenRevision', SEEN_REVISION_FORMAT);
  }

  /** Learners that `leave` removed permanently. */
  get leftLearners(): LearnerMarkers {
    return new LearnerMarkers(
      join(this.path, LEFT_MARKER_PREFIX),
      'given up by `etcd-syncer leave`',
    );
  }

  /**
   * Learners that were promoted to voter. A tool that promotes every learner would promote a
   * replacement too, and each time the source would briefly depend on etcd-syncer's vote.
   */
  get promotedLearners(): LearnerMarkers {
    return new LearnerMarkers(
      join(this.path, PROMOTED_MARKER_PREFIX),
      'made a voter of the source',
    );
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
  async instanceId(): Promise<string> {
    const file = this.#file('replicaId', LINE_FORMAT);
    const found = await file.read();
    if (found !== undefined && /^[0-9a-f-]{36}$/.test(found)) return found;
    const created = randomUUID();
    await file.write(created);
    return created;
  }

  /** Returns true if etcd-syncer created the file or folder with this name. */
  ownsFile(name: string): boolean {
    const isMarker = name.startsWith(LEFT_MARKER_PREFIX) || name.startsWith(PROMOTED_MARKER_PREFIX);
    return isMarker || Object.values(NAMES).some(owned => name === owned);
  }

  /** The last process may have renamed a record without syncing its folder. This one will act on it. */
  async #syncRecords(): Promise<void> {
    const directions = (await readdir(this.path)).filter(name => DIRECTION_FOLDER.test(name));
    for (const name of ['.', ...directions]) await syncDirectory(join(this.path, name));
  }

  /**
   * Removes partial state copies, partial snapshots and files from a former history, which may have
   * filled the disk.
   */
  async #removeIncomplete(): Promise<void> {
    for (const dir of [this.stateCopy, this.stateReceived, this.former])
      await rm(dir, { recursive: true, force: true });
    const names = await readdir(this.path);
    for (const dir of [this.snapshots, this.keySnapshots])
      if (names.includes(basename(dir))) await PendingSnapshots.open(dir);
  }

  #pathOf(name: keyof typeof NAMES): string {
    return join(this.path, NAMES[name]);
  }

  #file<Value>(name: keyof typeof NAMES, format: FileFormat<Value>): AtomicFile<Value> {
    return new AtomicFile(this.#pathOf(name), format);
  }
}

export function timestampOf(date: Date): string {
  return date.toISOString().replaceAll(/[-:.]/g, '');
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
