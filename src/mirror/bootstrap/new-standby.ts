import type { FileHandle } from 'node:fs/promises';
import bcrypt from 'bcryptjs';
import { SyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { startTask } from '../../base/tasks.ts';
import { checkpointKey, filterHash } from '../../checkpoint/checkpoint.ts';
import { INITIAL_POLICY } from '../../checkpoint/policy.ts';
import { REPLICATING } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import { transition } from '../../clusters/overwrite/transition.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { loadLogin } from '../../config/load.ts';
import { DatabaseSizes } from '../../download/database-sizes.ts';
import { saveIntactSnapshot } from '../../download/intact-snapshot.ts';
import { transferPolicyOf } from '../../download/transfer-policy.ts';
import {
  clusterIdOfSnapshot,
  stageSnapshot,
  type VerifiedSnapshot,
  verifySnapshotFile,
} from '../../download/verified-snapshot.ts';
import type { NewStandbyOptions, NewStandbyReport } from '../../modes/commands.ts';
import { renamedAuth } from '../../ownership/renamed-auth.ts';
import type { IdentifySource } from '../../server/find-cluster-id.ts';
import { closeStorage, openStorage, type Storage } from '../../storage/data-dir/storage.ts';
import { requireCreatable, writeNewFile } from '../../storage/snapshot/new-file.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { appendTrailer } from '../../storage/snapshot/trailer.ts';
import { firstRevision } from '../guards/revisions.ts';
import { newWriterName } from '../guards/roll-call.ts';
import { HeldAuthFiles } from '../writer/auth/held-auth.ts';
import { destinationTtl } from '../writer/leases/lease-keeper.ts';
import { type StandbyAuth, standbyAuth } from './standby-auth.ts';
import { type StandbyContents, writeStandby } from './standby-file.ts';

/** The default of etcd's --bcrypt-cost. */
const BCRYPT_COST = 10;

type Options = NewStandbyOptions & { readonly identify: IdentifySource };

interface Written {
  readonly bytes: number;
  /** Number of rows in the snapshot, including superseded revisions. */
  readonly rows: number;
}

/**
 * Builds the database file from which a new standby cluster is restored, out of a snapshot of the
 * source. The file includes a checkpoint, from which `run` continues. The snapshot stays in the
 * data directory, where `run` loads it as its copy of the source's data.
 *
 * An interrupted build can be repeated, because the file gets its final name last.
 */
export class NewStandby {
  readonly #options: Options;
  readonly #abort = new AbortController();

  constructor(options: Options) {
    this.#options = options;
  }

  /** Stops promptly. `run` then rejects. */
  stop(): void {
    this.#abort.abort(new SyncerError('INTERRUPTED', 'interrupted before completion'));
  }

  /** Throws SNAPSHOT_*, STATE_*, DATA_DIR, LOG_LOCKED, SOURCE_*, CONFIG_INVALID or INTERRUPTED. */
  async run(): Promise<NewStandbyReport> {
    const { config, logger, snapshot, out } = this.#options;
    await requireCreatable(out);
    await using _ = await config.dataDir.lock();
    const verified =
      snapshot === undefined ? undefined : await verifySnapshotFile(snapshot, logger, true);
    this.#abort.signal.throwIfAborted();
    const clusterId = this.#options.clusterId ?? (await this.#identify(verified));
    const { dataDir, logMaxSize } = config;
    const storage = await openStorage(dataDir, clusterId, logMaxSize, () => undefined);
    try {
      return await this.#build(clusterId, storage, verified ?? (await this.#download(storage)));
    } finally {
      await closeStorage(storage);
    }
  }

  async #identify(verified: VerifiedSnapshot | undefined): Promise<bigint> {
    const { identify } = this.#options;
    const identified = await identify(this.#options);
    return verified === undefined
      ? identified.clusterId
      : clusterIdOfSnapshot(verified.meta, identified);
  }

  /**
   * Downloads a snapshot of the source. The next start removes a partial file from the data
   * directory.
   */
  async #download({ snapshots }: Storage): Promise<VerifiedSnapshot> {
    using client = await sourceCluster(this.#options).connect();
    using sizes = await DatabaseSizes.open(this.#options);
    return await saveIntactSnapshot({
      client,
      sizes,
      dir: snapshots.dir,
      policy: transferPolicyOf(this.#options),
      signal: this.#abort.signal,
    });
  }

  async #build(
    clusterId: bigint,
    { state, history, snapshots }: Storage,
    verified: VerifiedSnapshot,
  ): Promise<NewStandbyReport> {
    const { config, out } = this.#options;
    const { position, meta } = verified;
    if (state.confirmed.index > position.index) {
      const text = `${config.dataDir} is at entry ${state.confirmed.index}, ahead of the snapshot at ${position.index}: use a newer snapshot, or an empty data directory`;
      throw new SyncerError('SNAPSHOT_OLD', text);
    }
    // A watch that resumes below the first revision is cancelled.
    const usual = config.skipCompaction ? meta.revision + 1 : undefined;
    const revision = firstRevision(meta.revision, this.#options.revision ?? usual);
    const filter = keyFilterOf(config);
    const initialAuth =
      config.auth === 'skip' ? undefined : await this.#initialAuth(verified, filter);
    const checkpoint: Checkpoint = {
      clusterId,
      ...position,
      revision: meta.revision,
      writer: newWriterName(),
      partsDone: 0,
      stage: REPLICATING,
      policy: {
        ...INITIAL_POLICY,
        filter: filterHash(filter),
        skipsAuth: initialAuth === undefined,
        history: history === 0 ? undefined : history,
      },
    };
    const contents = {
      filter,
      auth: initialAuth?.auth,
      checkpoint: {
        key: checkpointKey(utf8ToByteString(config.checkpointPrefix), clusterId),
        value: transition(undefined, checkpoint),
      },
      revision,
    };
    const write = (handle: FileHandle, path: string): Promise<Written> =>
      this.#write(handle, path, verified, contents);
    return await writeNewFile(out, write, async ({ written: { bytes, rows }, publish }) => {
      if (state.confirmed.index < position.index)
        await stageSnapshot(snapshots, { ...verified, rows });
      this.#recordHeldAuth(initialAuth);
      await publish();
      const { index } = position;
      const held = (initialAuth?.held ?? []).map(({ what }) => what);
      const isAuthOn = initialAuth?.auth.enabled === true;
      return { clusterId, index, sourceRevision: meta.revision, revision, bytes, isAuthOn, held };
    });
  }

  async #write(
    handle: FileHandle,
    path: string,
    { file, rows }: VerifiedSnapshot,
    contents: Pick<StandbyContents, 'filter' | 'auth' | 'checkpoint' | 'revision'>,
  ): Promise<Written> {
    const { leaseTtlFloor } = this.#options.config;
    // 'known' skips the hash check, which `verifySnapshotFile` has already made.
    await using snapshot = await SnapshotFile.open(file, 'known');
    using task = startTask("writing the standby's database", 'rows', rows);
    const bytes = await writeStandby(handle, {
      ...contents,
      snapshot,
      ttlOf: ttl => destinationTtl(ttl, leaseTtlFloor),
      onProgress: task.report,
      signal: this.#abort.signal,
    });
    await appendTrailer(path, handle, bytes);
    return { bytes, rows: task.done };
  }

  async #initialAuth({ meta }: VerifiedSnapshot, filter: KeyFilter): Promise<StandbyAuth> {
    const { config, environment } = this.#options;
    const { user, password } = loadLogin('dest', config, environment);
    const ownLogin =
      user === undefined || password === undefined || password === ''
        ? undefined
        : { user, hash: await bcrypt.hash(password, BCRYPT_COST) };
    return standbyAuth(renamedAuth(meta.auth, filter), ownLogin, config.destKeepUsers);
  }

  /**
   * Records the auth changes that the standby did not get, so that `status` lists them until an
   * operator marks them resolved with `auth settle`.
   */
  #recordHeldAuth(initialAuth: StandbyAuth | undefined): void {
    const files = new HeldAuthFiles(this.#options.config.dataDir.heldAuth);
    files.replace(
      (initialAuth?.held ?? []).map(item => ({ ...item, since: new Date().toISOString() })),
    );
  }
}
