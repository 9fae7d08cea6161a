import { existsSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import { requireFreeSpace, syncDirectory } from '../../base/util/files.ts';
import { mostSettled } from '../../base/util/most-settled.ts';
import { required } from '../../base/util/required.ts';
import { formatCount } from '../../base/util/units.ts';
import { requirePermit } from '../../clusters/overwrite/gate.ts';
import type { Context } from '../../config/context.ts';
import { CANCELS_IDLE_WATCHES, type SkipEffect } from '../../promotion/skip-plan.ts';
import { saveVerifiedSnapshot } from '../../download/intact-snapshot.ts';
import { transferPolicyOf } from '../../download/transfer-policy.ts';
import type { TreePages } from '../../etcd/bbolt/tree-pages.ts';
import { COMMITTED_METRIC } from '../../etcd/client/catch-up.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { WATCHERS_METRIC } from '../../etcd/client/member-metrics.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { isOwnLearner } from '../member-lists/standby-cluster.ts';
import { afterReset, beforeReset, skippingKey } from '../core/skip-revisions.ts';
import { readMetricAfter } from '../peer/applied-metrics.ts';
import {
  type ClientPort,
  ClientPorts,
  type ClientPortsOptions,
  hasCorruptAlarm,
  tryEachPort,
} from '../peer/client-ports.ts';
import type { SnapshotSender } from './snapshot-sender.ts';

/** Give up on a member that sends no snapshot data for this long. */
const STALLED_MS = 10_000;
/** The disk may be full after a rehearsal, except for the ballast's room. This is for the patch. */
const REHEARSAL_RESERVE_BYTES = 8 * 1024 ** 2;
/** How long to wait for the other members once a majority has applied the log. */
const STRAGGLER_MS = 10_000;

/** See `PromotionRecord`. */
export interface ResetPlan {
  readonly jump: number;
  readonly keepsHistory: boolean;
}

export interface WatchResetOptions {
  readonly clientPorts: () => ClientPortsOptions;
  /** Where the standby's snapshot is kept until the promotion is complete. */
  readonly file: string;
  /** The directory for downloads. It must be on the same file system as `file`. */
  readonly dir: string;
  readonly sender: SnapshotSender;
  readonly clusterVersion: () => string;
  readonly plan: () => ResetPlan;
  /** A revision that a rehearsal's clients may know. The snapshot's is above it. */
  readonly seenRevision?: (() => number | undefined) | undefined;
  readonly signal: AbortSignal;
}

/** Empty until the snapshot has been attempted. */
export interface ResetOutcome {
  /** Why a snapshot that was needed could not be saved. */
  readonly failure?: string | undefined;
  /** True if the standby has no watch, or was never compacted. */
  readonly sparesIdleWatches?: boolean;
}

export function effectOfJump(
  { jump, keepsHistory }: ResetPlan,
  { failure, sparesIdleWatches }: ResetOutcome,
): SkipEffect | undefined {
  if (jump === 0) return undefined;
  if (failure !== undefined) return 'falls-short';
  return keepsHistory && !sparesIdleWatches ? 'cancels-idle-watches' : undefined;
}

/** Returns a warning if the snapshot, or its failure, leaves clients in need of a restart. */
export function warnOfReset(plan: ResetPlan, outcome: ResetOutcome): string | undefined {
  const [{ jump }, { failure }] = [plan, outcome];
  if (failure === undefined) return effectOfJump(plan, outcome) && CANCELS_IDLE_WATCHES;
  return jump > 0
    ? `could not save the snapshot that skips another ${formatCount(jump)} revisions (${failure}): restart all clients that watch or cache revisions, API servers first`
    : `could not cancel the watches that were open at the standby (${failure}), and they may have seen lost writes: restart the standby's clients, API servers first`;
}

/**
 * Cancels the watches that are open at the standby after source writes were lost. Their clients may
 * have seen those writes, and must list again.
 *
 * A compaction cancels only lagging watches. But a member that installs a snapshot checks all its
 * watches against the snapshot's compacted revision (etcd mvcc, watchableStore.Restore). So the
 * members are sent their own database, marked as compacted at a higher revision.
 *
 * The same snapshot skips revisions that are too many for entries. With --skip-compaction it does
 * only that, and is not marked as compacted.
 */
export class WatchReset {
  readonly #context: Context;
  readonly #options: WatchResetOptions;
  #failure: string | undefined;
  #sparesIdleWatches = false;
  #revision: number | undefined;
  /** Of the saved file, if this process has verified it. */
  #keyPages: TreePages | undefined;
  /** The download that replaces another instance's snapshot. All members' transfers share it. */
  #replacing: Promise<void> | undefined;
  readonly #cleared = new AbortController();

  constructor(context: Context, options: WatchResetOptions) {
    this.#context = context;
    this.#options = options;
  }

  get outcome(): ResetOutcome {
    return { failure: this.#failure, sparesIdleWatches: this.#sparesIdleWatches };
  }

  /** The standby's revision after the snapshot; undefined unless this process has sent one. */
  get revision(): number | undefined {
    return this.#revision;
  }

  /**
   * Saves a snapshot of the standby, unless no member has a watch and no jump is planned.
   * Returns true once it is on disk.
   * A failure must not stop a failover, so it is only recorded in `outcome`.
   * @param index the standby's last entry: the compaction that ends the skipping of revisions
   *   (skip-revisions.ts). No write may follow it until the snapshot is installed, or the snapshot
   *   would undo that write.
   */
  async prepare(index: number, signal: AbortSignal): Promise<boolean> {
    const { logger } = this.#context;
    const clientPorts = this.#options.clientPorts();
    const { members } = clientPorts;
    const { jump } = this.#options.plan();
    try {
      using ports = new ClientPorts(this.#context, clientPorts);
      const byMember = await ports.find();
      const watchers = await this.#countAtEach(members, byMember, index, signal);
      const hasNoWatches = watchers.every(count => count === 0);
      this.#sparesIdleWatches = hasNoWatches;
      // Under a CORRUPT alarm, the members have rejected the entries that raise the revision. The
      // snapshot raises it anyway, so it is needed even without watches.
      const isIdle = hasNoWatches && jump === 0;
      if (isIdle && !(await hasCorruptAlarm(byMember.flat()).catch(() => false))) return false;
      const purpose = jump > 0 ? 'skip revisions' : 'cancel its open watches';
      logger.info({ watchers }, `saving a snapshot of the standby to ${purpose}`);
      const current = byMember.filter((_, i) => watchers[i] !== undefined).flat();
      if (current.length === 0 && byMember.flat().length > 0) {
        throw new SyncerError(
          'STANDBY_UNREACHABLE',
          `no standby member has applied entry ${index}`,
        );
      }
      await tryEachPort(current, client => this.#save(client, index, signal));
      return true;
    } catch (error) {
      signal.throwIfAborted();
      this.#failure = errorText(error);
      logger.warn({ reason: this.#failure }, "could not cancel the standby's open watches");
      return false;
    }
  }

  /** Sends the saved snapshot to a member. `afterReset` gives the position's index. */
  async send(
    to: Member,
    position: Position,
    term: number,
    members?: readonly Member[],
  ): Promise<void> {
    const { file, sender, clusterVersion } = this.#options;
    if (!existsSync(file)) {
      this.#replacing ??= this.#saveAgain(position.index).finally(() => {
        this.#replacing = undefined;
      });
      await this.#replacing;
    }
    await using snapshot = await SnapshotFile.open(file, 'known');
    const { membership, revision, compactRevision, index: snapshotIndex } = snapshot.meta;
    const evidence = { kind: 'watch-reset', snapshotIndex, resetIndex: position.index } as const;
    const permit = requirePermit(evidence, 'STANDBY_SNAPSHOT_OLD');
    this.#sparesIdleWatches ||= compactRevision <= 0;
    const { jump, keepsHistory } = this.#options.plan();
    this.#revision = afterReset(Math.max(revision, this.#options.seenRevision?.() ?? 0), jump);
    const key = skippingKey(this.#context.config.checkpointPrefix);
    const identity = {
      // A forced switchover may have left etcd-syncer's learner.
      members: (members ?? [...membership.members.values()]).filter(each => !isOwnLearner(each)),
      removed: [...membership.removed],
      clusterVersion: membership.clusterVersion || clusterVersion(),
      position,
      ...(keepsHistory
        ? { skipTo: { revision: this.#revision, key } }
        : { compactedAt: this.#revision }),
    };
    await sender.send(permit, { file, keyPages: this.#keyPages }, identity, to, term);
  }

  async clear(): Promise<void> {
    this.#cleared.abort();
    await rm(this.#options.file, { force: true });
    await this.#options.sender.clear();
  }

  /**
   * Replaces a snapshot that was lost with the instance that saved it. A member that has applied the
   * old log, and has not installed the snapshot, still has the same data. So the members get the
   * same revision from either file.
   */
  async #saveAgain(resetIndex: number): Promise<void> {
    const signal = AbortSignal.any([this.#options.signal, this.#cleared.signal]);
    signal.throwIfAborted();
    const index = beforeReset(resetIndex, this.#options.plan().jump);
    this.#context.logger.info({ index }, 'saving the snapshot of the standby again');
    using ports = new ClientPorts(this.#context, this.#options.clientPorts());
    await tryEachPort(await ports.findResponding(), async (client, port) => {
      const committed = (await port.metrics()).value(COMMITTED_METRIC) ?? 0;
      if (committed >= resetIndex) throw hasInstalled(client);
      await this.#save(client, index, signal, resetIndex);
    });
  }

  /** A minority may never get through its backlog. Its counts are then unknown. */
  async #countAtEach(
    members: readonly Member[],
    ports: readonly (readonly ClientPort[])[],
    index: number,
    signal: AbortSignal,
  ): Promise<readonly (number | undefined)[]> {
    const done = new AbortController();
    const until = AbortSignal.any([signal, done.signal]);
    const counts = members.map((each, i) => this.#countWatches(each, ports[i]?.[0], index, until));
    const known = counts.map(async count => required(await count, 'the number of watches'));
    await mostSettled(known, STRAGGLER_MS);
    done.abort();
    return await Promise.all(counts);
  }

  /** Returns undefined, and logs the reason, if the watches cannot be counted. */
  async #countWatches(
    member: Member,
    port: ClientPort | undefined,
    index: number,
    signal: AbortSignal,
  ): Promise<number | undefined> {
    try {
      if (port === undefined)
        throw new SyncerError('STANDBY_UNREACHABLE', 'none of its client URLs is reachable');
      return await readMetricAfter(port, index, WATCHERS_METRIC, signal);
    } catch (error) {
      if (signal.aborted) return undefined;
      const fields = { member: member.id.toString(16), reason: errorText(error) };
      this.#context.logger.warn(fields, 'could not count the open watches of a standby member');
      return undefined;
    }
  }

  /** Keeps the member's snapshot only if it includes entry `index`, and precedes `resetIndex`. */
  async #save(
    client: EtcdClient,
    index: number,
    signal: AbortSignal,
    resetIndex?: number,
  ): Promise<void> {
    const { file, dir, seenRevision } = this.#options;
    const reserveBytes = seenRevision?.() ? REHEARSAL_RESERVE_BYTES : undefined;
    if (reserveBytes === undefined)
      await requireFreeSpace(dir, 2 * Number((await client.status()).dbSize ?? 0));
    // The member receives no writes during the download, so there is no need to monitor its quota.
    const sizes = { read: async () => [] };
    const text = `${client.endpoint} stopped sending its snapshot`;
    const stall = { timeoutMs: STALLED_MS, error: new SyncerError('STANDBY_UNREACHABLE', text) };
    // Clients are waiting for the promotion, so the rate limit does not apply.
    const policy = transferPolicyOf(this.#context, () => true);
    const options = { client, sizes, dir, reserveBytes, policy, stall, signal };
    const { file: saved, meta, keyPages } = await saveVerifiedSnapshot(options);
    try {
      const { hasHash, index: snapshotIndex } = meta;
      if (!hasHash) {
        const text = `the snapshot of ${client.endpoint} is incomplete`;
        throw new SyncerError('STANDBY_SNAPSHOT_OLD', text);
      }
      requirePermit(
        { kind: 'watch-reset', snapshotIndex, lastWriteIndex: index, resetIndex },
        'STANDBY_SNAPSHOT_OLD',
      );
      signal.throwIfAborted();
      await rename(saved, file);
      this.#keyPages = keyPages;
      await syncDirectory(dirname(file));
    } finally {
      await rm(saved, { force: true });
    }
  }
}

function hasInstalled({ endpoint }: EtcdClient): SyncerError {
  const text = `${endpoint} has installed the snapshot already, and no other member could supply the original`;
  return new SyncerError('STANDBY_UNREACHABLE', text);
}
