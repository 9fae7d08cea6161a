import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { compareVersions } from '../../base/model/versions.ts';
import { startTask, type Task } from '../../base/tasks.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import type { Majority } from '../../clusters/majority/majority.ts';
import type { Progress } from '../../status/phase.ts';
import { saveAgreedSnapshot } from '../../download/agreed-snapshot.ts';
import { LinkProbe } from '../../download/link-probe.ts';
import {
  Measured,
  probeLink,
  type SaveOptions,
  saveGzipSnapshot,
  saveSnapshot,
} from '../../download/save-snapshot.ts';
import { SnapshotStalled } from '../../download/snapshot-stream.ts';
import type { TransferPolicy } from '../../download/transfer-policy.ts';
import { TransferProgress } from '../../download/transfer-progress.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { type Message, MessageType } from '../../etcd/wire/types.ts';
import type { SnapshotTransfer } from '../../transport/types.ts';
import { listMembers } from '../membership/source-members.ts';
import type { RaftNode } from './raft-node.ts';
import type { GuardedTransfer } from './snapshot-guard.ts';
import type { SnapshotIntake } from './snapshot-intake.ts';

/** Earlier releases refuse gzip, or may record an entry as applied before they store its changes. */
const MIN_VERSION = '3.5.4';
/** A smaller database is not worth a measurement. */
const MIN_DATABASE_BYTES = 4 * 1024 * 1024;
/** Downloads in place of one transfer. Only a stalled or slow one is followed by another. */
const MAX_ATTEMPTS = 3;

type Save = typeof saveSnapshot;

export interface GzipShortcutOptions extends Pick<SaveOptions, 'sizes' | 'dir'> {
  /** Both are undefined without --source-endpoints. */
  readonly client: EtcdClient | undefined;
  readonly majority: Majority | undefined;
  readonly policy: TransferPolicy;
  /** The etcd versions of the source's members. */
  readonly versions: () => readonly string[];
  readonly node: Pick<RaftNode, 'received' | 'receive' | 'ignoreLeader'>;
  readonly intake: Pick<SnapshotIntake, 'acceptDownload'>;
  /** Resolves once the leader no longer needs to retain its log for the learner. */
  readonly waitForBacklog: () => Promise<void>;
  readonly signal: AbortSignal;
}

/**
 * The peer protocol cannot compress, but the client API can. Where the link is the limit, this class
 * downloads a snapshot in gzip in place of what the leader is about to send, and the learner
 * acknowledges that snapshot's index. The leader then continues after it.
 *
 * - The leader's snapshot is left unread meanwhile, but its request stays open, because a leader
 *   does not trim its log while a snapshot is in flight.
 * - If the leader offers its whole log instead, the first append is held back. The leader sends no
 *   more until that is acknowledged. A rate limit is also a reason to replace the log.
 *
 * After any failure, the leader's transfer simply continues.
 */
export class GzipShortcut {
  readonly #options: GzipShortcutOptions;
  #transfer: TransferProgress | undefined;
  #download: TransferProgress | undefined;
  #log: 'unseen' | 'held' | 'settled' = 'unseen';
  readonly #logAbort = new AbortController();
  #replacingLog: Promise<void> = Promise.resolve();
  #downloading: Promise<unknown> = Promise.resolve();

  constructor(options: GzipShortcutOptions) {
    this.#options = options;
  }

  /** Of the snapshot that is arriving by either route, until it has been accepted. */
  get progress(): Progress | undefined {
    return (this.#download ?? this.#transfer)?.current;
  }

  /**
   * Takes charge of the leader's transfer: limits its rate, measures it, and replaces it if that
   * pays. Returns the transfer as the guard must see it: with the progress of either route.
   */
  attach(transfer: SnapshotTransfer): GuardedTransfer {
    const { policy, waitForBacklog } = this.#options;
    const { compression, limiter } = policy;
    const signal = AbortSignal.any([this.#options.signal, transfer.ended]);
    const progress = new TransferProgress();
    const startReceiving = (): Task => startTask("receiving the leader's snapshot", 'bytes');
    let task = startReceiving();
    let probe = new LinkProbe(policy.isLocal);
    let attempts = compression === 'off' ? MAX_ATTEMPTS : 0;
    let isReplaced = false;
    this.#transfer = progress;
    this.#logAbort.abort();
    transfer.ended.addEventListener('abort', () => {
      task[Symbol.dispose]();
      if (this.#transfer === progress) this.#transfer = undefined;
    });
    transfer.observe(async ({ message, data, bytes, totalBytes, waitedMs }) => {
      const startMs = performance.now();
      await limiter?.take(data.length, transfer.ended);
      progress.report(bytes, totalBytes);
      task.report(bytes, totalBytes);
      if (attempts === MAX_ATTEMPTS) return;
      const isForced = compression === 'on' && attempts === 0;
      const choice = probe.add(data, waitedMs + performance.now() - startMs, totalBytes);
      if (!isForced && choice !== 'gzip') return;
      task[Symbol.dispose]();
      try {
        await this.#replacingLog;
        const plainRate = compression === 'on' ? 0 : probe.rate;
        await this.#replace(message, options => saveGzipSnapshot(options, plainRate), signal);
      } catch (error) {
        if (signal.aborted) return;
        task = startReceiving();
        // The leader's slower transfer would endanger the source even more.
        if (error instanceof SyncerError && error.code === 'SOURCE_SPACE') transfer.abort(error);
        else this.#logFallback(error);
        // What stalled the download may have cut the leader's connection too. Another attempt waits
        // for new data on it, so that a dead transfer is noticed and repaired.
        const isSlow = error instanceof Measured;
        attempts = isSlow || error instanceof SnapshotStalled ? attempts + 1 : MAX_ATTEMPTS;
        probe = new LinkProbe(policy.isLocal, isSlow ? error.rate : undefined);
        return;
      }
      isReplaced = true;
      this.#transfer = undefined;
      await orAborted(waitForBacklog(), transfer.ended);
      await transfer.dismiss();
    });
    return {
      from: transfer.from,
      ended: transfer.ended,
      abort: (reason, backoffMs) => transfer.abort(reason, backoffMs),
      receivedBytes: () => (isReplaced ? Number.MAX_SAFE_INTEGER : (this.progress?.done ?? 0)),
    };
  }

  /** Returns true if the message starts the leader's whole log, and must not reach raft now. */
  holdsBack(message: Message): boolean {
    const { node, policy } = this.#options;
    if (this.#log === 'settled' || message.type !== MessageType.App) return false;
    if (message.index !== 0 || node.received > 0) return false;
    if (this.#log === 'unseen') {
      const isWholeLog = message.entries.length >= message.commit;
      const mayPay = policy.compression === 'auto' || policy.limiter !== undefined;
      const isWanted = policy.compression === 'on' || (mayPay && !isWholeLog);
      if (!isWanted || this.#logAbort.signal.aborted) return false;
      this.#log = 'held';
      this.#replacingLog = this.#replaceLog(message);
    }
    // The leader repeats the append for each response to a heartbeat.
    node.ignoreLeader(Number.POSITIVE_INFINITY);
    return true;
  }

  /**
   * Downloads another member's snapshot in place of the leader's. Throws `refusal` if it cannot.
   *
   * @param damaged the leader, if its snapshot was damaged
   */
  async replaceRefused(offer: Message, refusal: SyncerError, damaged?: bigint): Promise<void> {
    const { policy, signal } = this.#options;
    await this.#replace(offer, saveSnapshot, signal, damaged).catch((error: unknown) => {
      policy.logger.info(
        { reason: errorText(error) },
        "could not download another member's snapshot",
      );
      throw refusal;
    });
  }

  /** Resolves once no download is using the data directory. Abort the signal first. */
  async idle(): Promise<void> {
    await Promise.allSettled([this.#replacingLog, this.#downloading]);
  }

  async #replaceLog(append: Message): Promise<void> {
    const { node } = this.#options;
    const signal = AbortSignal.any([this.#options.signal, this.#logAbort.signal]);
    try {
      const save = await this.#chooseForLog(signal);
      if (save !== undefined) await this.#replace(append, save, signal);
    } catch (error) {
      if (!signal.aborted) this.#logFallback(error);
    }
    this.#log = 'settled';
    node.ignoreLeader(0);
    if (!signal.aborted && node.received === 0) node.receive(append);
  }

  /** Returns undefined if the log is the better way. */
  async #chooseForLog(signal: AbortSignal): Promise<Save | undefined> {
    const { sizes, dir, policy } = this.#options;
    const { client } = this.#requireSource();
    if (policy.compression === 'on') return saveGzipSnapshot;
    const { dbSize } = await orAborted(client.status(), signal);
    if (toNumber(dbSize) < MIN_DATABASE_BYTES) return undefined;
    // The leader's appends cannot be slowed down.
    if (policy.limiter !== undefined) return saveSnapshot;
    const plainRate = await probeLink({ client, sizes, dir, policy, signal });
    return plainRate === undefined ? undefined : options => saveGzipSnapshot(options, plainRate);
  }

  /** @param offer the leader's MsgSnap, or its first append */
  #replace(offer: Message, save: Save, signal: AbortSignal, damaged?: bigint): Promise<void> {
    const replacing = this.#downloadAndAccept(offer, save, signal, damaged).finally(() => {
      this.#download = undefined;
    });
    this.#downloading = replacing;
    return replacing;
  }

  async #downloadAndAccept(
    offer: Message,
    save: Save,
    signal: AbortSignal,
    damaged: bigint | undefined,
  ): Promise<void> {
    const { sizes, dir, policy, intake } = this.#options;
    const source = this.#requireSource();
    const client = await orAborted(source.majority.chooseSupplier(), signal);
    // The list is linearizable, so the member has then applied all that the leader's offer covers.
    const { members } = await orAborted(listMembers(client), signal);
    policy.logger.info("downloading a snapshot in place of the leader's transfer");
    const progress = new TransferProgress();
    this.#download = progress;
    const onProgress = (bytes: number, total: number): void => progress.report(bytes, total);
    const options = { client, damaged, sizes, dir, policy, onProgress, signal };
    const snapshot = await saveAgreedSnapshot(source.majority, options, save);
    await intake.acceptDownload(snapshot, offer, members);
  }

  #requireSource(): { readonly client: EtcdClient; readonly majority: Majority } {
    const { client, majority, versions } = this.#options;
    if (client === undefined || majority === undefined)
      throw new Error('a download needs --source-endpoints');
    const old = versions().find(version => compareVersions(version, MIN_VERSION) < 0);
    if (old !== undefined)
      throw new Error(`a download needs etcd ${MIN_VERSION}, but a member runs ${old}`);
    return { client, majority };
  }

  #logFallback(error: unknown): void {
    this.#options.policy.logger.info(
      { reason: errorText(error) },
      "could not download a snapshot, continuing with the leader's transfer",
    );
  }
}
