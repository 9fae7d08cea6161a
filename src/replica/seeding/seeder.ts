import { rm } from 'node:fs/promises';
import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import { requireFreeSpace } from '../../base/util/files.ts';
import { agreementOn, type Majority } from '../../clusters/majority/majority.ts';
import type { Answer } from '../../clusters/overwrite/answer.ts';
import type { Permit } from '../../clusters/overwrite/gate.ts';
import type { Progress } from '../../status/phase.ts';
import { saveAgreedSnapshot } from '../../download/agreed-snapshot.ts';
import type { DatabaseSizes } from '../../download/database-sizes.ts';
import { saveVerifiedSnapshot } from '../../download/intact-snapshot.ts';
import type { SaveOptions } from '../../download/save-snapshot.ts';
import type { TransferPolicy } from '../../download/transfer-policy.ts';
import { TransferProgress } from '../../download/transfer-progress.ts';
import { stageSnapshot, type VerifiedSnapshot } from '../../download/verified-snapshot.ts';
import type { PendingSnapshots } from '../../storage/snapshot/pending-snapshots.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import type { SnapshotSender } from './snapshot-sender.ts';

/** The member that sends a snapshot. */
export type SnapshotOrigin = Pick<SaveOptions, 'client' | 'sizes' | 'signal'>;

/** Turns a standby member's snapshot into one of the source, in the same file. */
type Conversion = (snapshot: VerifiedSnapshot) => Promise<VerifiedSnapshot>;

export interface SeederOptions {
  /** Of the source. */
  readonly majority: Majority;
  readonly sizes: DatabaseSizes;
  /** The snapshots on disk, whether sent by the source's leader or downloaded by `save`. */
  readonly snapshots: PendingSnapshots;
  readonly sender: SnapshotSender;
  readonly policy: TransferPolicy;
  readonly standbyPolicy: TransferPolicy;
  /** Reads the member list to store in a snapshot at this standby index. */
  readonly members: (index: number) => Promise<readonly Member[]>;
  /** Returns the standby's cluster version, as major.minor.0. */
  readonly clusterVersion: () => string;
  readonly signal: AbortSignal;
}

/**
 * Seeds the standby in replica mode: downloads snapshots of the source, and sends them to the
 * standby's members as raft snapshots. `SnapshotSupply` decides when.
 */
export class Seeder {
  readonly #options: SeederOptions;
  #savedBytes = 0;
  #download: TransferProgress | undefined;

  constructor(options: SeederOptions) {
    this.#options = options;
  }

  /** Bytes received so far by the current or last `save`. */
  get savedBytes(): number {
    return this.#savedBytes;
  }

  /** undefined unless `save` is running. */
  get progress(): Progress | undefined {
    return this.#download?.current;
  }

  /** The source index of the newest snapshot on disk. */
  get newest(): number | undefined {
    return this.#options.snapshots.find()?.position.index;
  }

  /** Whether a majority of the source agrees with the member that supplied the newest snapshot. */
  get newestAgreement(): Answer {
    return agreementOn(this.#options.snapshots.find());
  }

  /** Returns the revision of the newest snapshot, or 0 if there is none. */
  async newestRevision(): Promise<number> {
    const pending = this.#options.snapshots.find();
    if (pending === undefined) return 0;
    await using snapshot = await SnapshotFile.open(pending.file, 'known');
    return snapshot.meta.revision;
  }

  /** Returns true if there is a snapshot, and auth is enabled in the newest. */
  async newestHasAuth(): Promise<boolean> {
    const pending = this.#options.snapshots.find();
    if (pending === undefined) return false;
    await using snapshot = await SnapshotFile.open(pending.file, 'known');
    return snapshot.meta.auth.enabled;
  }

  /**
   * Downloads a snapshot of the source. Throws SNAPSHOT_WRITE if there is not enough disk space,
   * SNAPSHOT_DAMAGED if no member has an intact one, and STANDBY_SOURCE_DIVIDED if other members
   * contradict the one that sent it.
   */
  async save(): Promise<void> {
    const { majority, snapshots, sizes, policy, signal } = this.#options;
    const client = await majority.chooseSupplier();
    let isAgreed = false;
    const index = await this.#save({ client, sizes, policy, signal }, async options => {
      const { agreement, ...snapshot } = await saveAgreedSnapshot(majority, options);
      isAgreed = agreement.is === 'yes';
      return snapshot;
    });
    if (isAgreed) snapshots.markAgreed(index);
  }

  async saveFromStandby(member: SnapshotOrigin, convert: Conversion): Promise<void> {
    await this.#save(
      { ...member, policy: this.#options.standbyPolicy },
      saveVerifiedSnapshot,
      convert,
    );
  }

  /** Returns the index in the downloaded file. */
  async #save(
    { client, sizes, policy, signal }: SnapshotOrigin & Pick<SaveOptions, 'policy'>,
    save: (options: SaveOptions) => Promise<VerifiedSnapshot>,
    convert?: Conversion,
  ): Promise<number> {
    const { snapshots } = this.#options;
    const { dir } = snapshots;
    // Check for space first, to spare the member a useless transfer.
    await requireFreeSpace(dir, 2 * Number((await client.status()).dbSize ?? 0));
    const download = new TransferProgress();
    const onProgress = (bytes: number, totalBytes: number): void => {
      this.#savedBytes = bytes;
      download.report(bytes, totalBytes);
    };
    let file: string | undefined;
    this.#download = download;
    try {
      const snapshot = await save({ client, sizes, dir, policy, onProgress, signal });
      file = snapshot.file;
      await stageSnapshot(snapshots, convert ? await convert(snapshot) : snapshot);
      return snapshot.position.index;
    } finally {
      this.#download = undefined;
      if (file !== undefined) await rm(file, { force: true });
    }
  }

  /** Sends the newest snapshot to a member, which installs it at `position` in its log. */
  async send(
    to: Member,
    position: Position,
    term: number,
    permit: Permit<'seeding'>,
  ): Promise<void> {
    const { snapshots, sender, members, clusterVersion } = this.#options;
    const pending = snapshots.find();
    if (pending === undefined) throw new SyncerError('INTERNAL', 'no snapshot to send');
    const identity = {
      members: await members(position.index),
      position,
      clusterVersion: clusterVersion(),
    };
    await sender.send(permit, pending, identity, to, term);
  }

  /** Deletes all snapshots and what the sender has made of them. Call it when no member needs them. */
  async clear(): Promise<void> {
    await this.#options.sender.clear();
    await this.#options.snapshots.removeUpTo(Number.POSITIVE_INFINITY);
  }
}
