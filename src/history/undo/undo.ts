import { crc32 } from 'node:zlib';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { type ByteString, EMPTY_BYTES, fromByteString } from '../../base/model/bytes.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { retry } from '../../base/util/retry.ts';
import { formatCount, formatCountOf } from '../../base/util/units.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toBigInt, toId, toNumber } from '../../etcd/client/int64.ts';
import { leaseTimes } from '../../etcd/client/leases.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { quote } from '../../etcd/wire/describe.ts';
import type { etcdserverpb as pb } from '../../etcd/wire/generated/rpc.js';
import { writeDeleteOp, writeModCompare, writePutOp } from '../../etcd/wire/txn-encode.ts';
import type { Workspace } from '../replay/workspace.ts';
import type { PlannedKey, UndoPlan } from './plan.ts';

const READS_IN_FLIGHT = 32;
/** Long enough for an election. */
const RETRY_MS = 15_000;

/**
 * - restore, revert, delete: the revisions deleted, overwrote or created the key, and it is written.
 * - undone: the key already is as it was before them.
 * - changed, lease-ended: the key is left alone.
 */
export const ACTIONS = ['restore', 'revert', 'delete', 'undone', 'changed', 'lease-ended'] as const;
export type Action = (typeof ACTIONS)[number];

export interface KeyAction {
  readonly planned: PlannedKey;
  action: Action;
}

export function isWrite(action: Action): boolean {
  return action === 'restore' || action === 'revert' || action === 'delete';
}

interface UndoOptions {
  /** Must refuse responses from any other cluster than the intended one. */
  readonly client: EtcdClient;
  readonly plan: UndoPlan;
  /** A cluster below this revision has been restored or rebuilt, which keeps its ID. */
  readonly minRevision: number;
  readonly workspace: Workspace;
  readonly logger: Logger;
}

/** Compares a plan with the live cluster, and carries it out. */
export class Undo {
  readonly #options: UndoOptions;
  readonly #liveLeases = new Map<bigint, Promise<boolean>>();

  constructor(options: UndoOptions) {
    this.#options = options;
  }

  /** Decides what to do with each key. Writes nothing. */
  async check(): Promise<KeyAction[]> {
    const { plan, workspace } = this.#options;
    const actions = plan.keys.map((planned): KeyAction => ({ planned, action: 'changed' }));
    const progress = workspace.begin('checking', actions.length);
    await inParallel(actions, READS_IN_FLIGHT, async each => {
      each.action = await this.#retry(() => this.#decide(each.planned));
      progress.done += 1;
    });
    return actions;
  }

  /**
   * Makes the writes, and updates and returns the actions that have changed since `check`. Each key
   * gets a transaction of its own, because Kubernetes' watch cache assumes one object per revision.
   */
  async apply(actions: readonly KeyAction[]): Promise<KeyAction[]> {
    const writes = actions.filter(({ action }) => isWrite(action));
    const progress = this.#options.workspace.begin('writing', writes.length);
    try {
      for (const each of writes) {
        each.action = await this.#writeWithRetries(each);
        progress.done += 1;
      }
      return writes.filter(({ action }) => !isWrite(action));
    } catch (cause) {
      const { code, message } = toSyncerError(cause);
      const key = quote(writes[progress.done]?.planned.key ?? '');
      const text = `${message}\nThe undo stopped at ${key}, after ${formatCount(progress.done)} of ${formatCountOf(writes.length, 'key')}. Repeating the command is safe, and continues there.`;
      throw new SyncerError(code, text, {}, { cause });
    }
  }

  #writeWithRetries({ planned, action }: KeyAction): Promise<Action> {
    let attempts = 0;
    return this.#retry(async () => {
      attempts += 1;
      if (attempts === 1) return await this.#write(planned, action);
      // The failed write may have been applied. The read also checks the next endpoint's cluster.
      const now = await this.#decide(planned);
      if (isWrite(now)) return await this.#write(planned, action);
      return now === 'undone' ? action : now;
    });
  }

  async #write(planned: PlannedKey, action: Action): Promise<Action> {
    const { client, plan } = this.#options;
    const { key, before, after } = planned;
    const request = new Writer();
    writeModCompare(request, key, after?.modRevision ?? 0);
    if (before === undefined) writeDeleteOp(request, key, '' as ByteString);
    else writePutOp(request, key, await plan.oldValue(before), before.lease);
    try {
      if ((await client.txn(request.take())).succeeded) return action;
    } catch (error) {
      if (isEtcdError(error, 'requested lease not found')) return 'lease-ended';
      throw error;
    }
    return (await this.#decide(planned)) === 'undone' ? 'undone' : 'changed';
  }

  async #decide({ key, before, after, isRewritten }: PlannedKey): Promise<Action> {
    const { plan } = this.#options;
    const live = await this.#read(key);
    const value = live?.value ?? EMPTY_BYTES;
    const isAsBefore =
      live && before
        ? toBigInt(live.lease) === before.lease && (await plan.oldValue(before)).equals(value)
        : live === before;
    if (isAsBefore) return 'undone';
    const isAsAfter =
      live && after
        ? toNumber(live.mod_revision) === after.modRevision && crc32(value) === after.checksum
        : live === after;
    if (isRewritten || !isAsAfter) return 'changed';
    if (before === undefined) return 'delete';
    if (before.lease !== 0n && !(await this.#isLive(before.lease))) return 'lease-ended';
    return after === undefined ? 'restore' : 'revert';
  }

  async #read(key: ByteString): Promise<pb.RangeResponse['kvs'][number] | undefined> {
    const { client, minRevision } = this.#options;
    const { header, kvs } = await client.range({ key: fromByteString(key) });
    const revision = toNumber(header?.revision);
    if (revision >= minRevision) return kvs[0];
    const text = `cluster ${toId(header?.cluster_id).toString(16)} is only at revision ${revision}, so it cannot have written revision ${minRevision}`;
    throw new SyncerError('HISTORY_OTHER_CLUSTER', text);
  }

  #isLive(lease: bigint): Promise<boolean> {
    const isLive =
      this.#liveLeases.get(lease) ??
      this.#retry(async () => (await leaseTimes(this.#options.client, lease)).granted > 0);
    this.#liveLeases.set(lease, isLive);
    return isLive;
  }

  #retry<T>(attempt: () => Promise<T>): Promise<T> {
    const { logger, workspace } = this.#options;
    const deadlineMs = performance.now() + RETRY_MS;
    return retry(attempt, {
      logger,
      signal: workspace.signal,
      what: 'reach the cluster',
      maxDelayMs: 1_000,
      isPermanent: ({ code }) => code !== 'SOURCE_UNREACHABLE' || performance.now() > deadlineMs,
    });
  }
}
