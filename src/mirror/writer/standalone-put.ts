import { setTimeout as sleep } from 'node:timers/promises';
import { SyncerError } from '../../base/errors/errors.ts';
import {
  type ByteString,
  EMPTY_BYTES,
  fromByteString,
  utf8ToByteString,
} from '../../base/model/bytes.ts';
import { seedingOf } from '../../checkpoint/stage.ts';
import type { Checkpoint, Progress } from '../../checkpoint/types.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toBigInt } from '../../etcd/client/int64.ts';
import { revokeLease } from '../../etcd/client/leases.ts';
import type { GuardedCommits } from './guarded-commits.ts';
import type { KeyOp, TxnOp } from './planner/key-op.ts';

/** One-byte lease IDs keep the request as small as possible. */
const MAX_SMALL_ID = 127;
/**
 * The fence lease lasts a year, because it is never renewed and the destination may be down in the
 * meantime.
 */
const FENCE_TTL_SECONDS = 31_536_000;
const RETRY_DELAY_MS = 100;
/**
 * How long to assume that an unanswered request may still be applied. A member abandons a client's
 * request after seven seconds; the rest is a margin.
 */
const LATE_REQUEST_MS = 15_000;
/** The value of the fence key after a put was sent without the fence lease. */
const UNFENCED = Buffer.from('unfenced');
const NO_OPS: ReadonlyMap<ByteString, TxnOp> = new Map();

interface StandalonePutParts {
  readonly client: Pick<EtcdClient, 'range'>;
  readonly checkpointKey: ByteString;
}

type Commits = Pick<GuardedCommits, 'checkpoint' | 'commit' | 'retry' | 'writer'>;
type Put = Extract<KeyOp, { readonly kind: 'put' }>;

/**
 * Writes a value that fits into a plain put, but not into a normal transaction. Those also update
 * the checkpoint key and compare its version, which makes a delayed duplicate fail.
 *
 * A plain put has no such compare, so it is bound to a temporary lease, the "fence", and moved to
 * its real lease afterwards. Once the fence is revoked, etcd refuses any delayed copy of the put.
 * If even the fence's two bytes do not fit, the put is sent without it, and nothing else is written
 * for as long as a delayed copy may arrive.
 *
 * Meanwhile, the checkpoint marks the entry as partly written. After a crash, the next process
 * revokes the fence and sends the entry again.
 */
export class StandalonePut {
  readonly #client: StandalonePutParts['client'];
  readonly #commits: Commits;
  /** A key bound to the fence, so that the next process can find a fence that was left behind. */
  readonly #fenceKey: ByteString;

  constructor(parts: StandalonePutParts, commits: Commits) {
    this.#client = parts.client;
    this.#commits = commits;
    this.#fenceKey = (parts.checkpointKey + utf8ToByteString('/fence')) as ByteString;
  }

  /**
   * Resolves when the key has this value and lease, and the checkpoint is written. If the value is
   * too large even for a plain put, rejects with the put's error and restores the previous
   * checkpoint.
   */
  async write(progress: Progress, key: ByteString, op: Put): Promise<void> {
    const commits = this.#commits;
    const before = commits.checkpoint as Checkpoint;
    const isConsistent = before.partsDone === 0 && seedingOf(before) === undefined;
    const partial = isConsistent ? { ...before, partsDone: 1 } : before;
    do {
      const fence = await commits.retry('grant a lease', () => this.#grantFence());
      const putFenceKey = (value: Uint8Array): Promise<void> =>
        commits.commit(partial, new Map([[this.#fenceKey, { kind: 'put', value, lease: fence }]]));
      await putFenceKey(EMPTY_BYTES);
      try {
        if (!(await this.#tryFencedPut(key, op.value, fence))) {
          await putFenceKey(UNFENCED);
          const attempts = await this.#put(key, op.value, 0n);
          // The only attempt got a response, so no delayed copy can arrive.
          if (attempts === 1) await putFenceKey(EMPTY_BYTES);
        }
      } catch (error) {
        // A put that is too large is never applied.
        if (isTooLarge(error)) await putFenceKey(EMPTY_BYTES);
        await this.revokeFence();
        await commits.commit(before, NO_OPS);
        throw error;
      }
      await commits.commit(partial, new Map([[key, { kind: 'bind', lease: op.lease }]]));
      await this.revokeFence();
      // Check the result, and start over if it is wrong. A delayed copy may have bound the key to
      // the fence again before that was revoked, or a lease recovery may have restored the old
      // value.
    } while (!(await commits.retry('read a value', () => this.#isWritten(key, op))));
    await commits.commit(progress, NO_OPS);
  }

  /**
   * Revokes the fence, if there is one, and with it the keys that an unfinished put left bound to
   * it. If the fence key says UNFENCED, first waits until no delayed copy of that put can arrive.
   */
  async revokeFence(): Promise<void> {
    const client = this.#client;
    const commits = this.#commits;
    await commits.retry('revoke the fence lease of a large value', async () => {
      const { kvs } = await client.range({ key: fromByteString(this.#fenceKey) });
      const lease = toBigInt(kvs?.[0]?.lease);
      if (lease === 0n) return;
      // UNFENCED is the only non-empty value.
      if (kvs?.[0]?.value?.length) await sleep(LATE_REQUEST_MS);
      await revokeLease(commits.writer, lease);
    });
  }

  /** Grants the fence under the smallest free lease ID. */
  async #grantFence(): Promise<bigint> {
    for (let id = 1n; ; id += 1n) {
      try {
        await this.#commits.writer.leaseGrant(id, FENCE_TTL_SECONDS);
        return id;
      } catch (error) {
        if (id === BigInt(MAX_SMALL_ID) || !isEtcdError(error, 'lease already exists')) throw error;
      }
    }
  }

  /** Returns the number of attempts. */
  async #put(key: ByteString, value: Uint8Array, fence: bigint): Promise<number> {
    const commits = this.#commits;
    const request = { key: fromByteString(key), value, lease: fence };
    let attempts = 0;
    await commits.retry('write a large value', () => {
      attempts += 1;
      return commits.writer.put(request);
    });
    return attempts;
  }

  /** Puts the value with the fence lease. Returns false if that makes the request too large. */
  async #tryFencedPut(key: ByteString, value: Uint8Array, fence: bigint): Promise<boolean> {
    try {
      await this.#put(key, value, fence);
      return true;
    } catch (error) {
      if (isTooLarge(error)) return false;
      throw error;
    }
  }

  async #isWritten(key: ByteString, op: Put): Promise<boolean> {
    const { kvs } = await this.#client.range({ key: fromByteString(key) });
    const found = kvs?.[0];
    const isSame =
      found !== undefined &&
      toBigInt(found.lease) === op.lease &&
      Buffer.compare(found.value ?? EMPTY_BYTES, op.value) === 0;
    if (!isSame) await sleep(RETRY_DELAY_MS);
    return isSame;
  }
}

function isTooLarge(error: unknown): boolean {
  return error instanceof SyncerError && error.code === 'DEST_LIMITS';
}
