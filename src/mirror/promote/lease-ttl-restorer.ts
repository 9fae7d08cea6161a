import { randomBytes } from 'node:crypto';
import { SyncerError } from '../../base/errors/errors.ts';
import {
  type ByteString,
  EMPTY_BYTES,
  fromByteString,
  toByteString,
  utf8ToByteString,
} from '../../base/model/bytes.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { pause } from '../../base/util/pause.ts';
import type { TxnLimits } from '../../config/txn-limits.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { leaseKeys, leaseTimes, revokeLease } from '../../etcd/client/leases.ts';
import { keysUnder } from '../../etcd/client/prefix.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import {
  writeBindOp,
  writeNestedTxnHead,
  writePutOp,
  writeVersionCompare,
} from '../../etcd/wire/txn-encode.ts';
import type { LeaseKeeper } from '../writer/lease-keeper.ts';

/** Requests in flight. Enough for the server to batch its fsyncs. */
const IN_FLIGHT = 128;
/** Lease groups that are recreated concurrently. They share the IN_FLIGHT requests. */
const GROUPS_IN_FLIGHT = 8;
/** Leases that are recreated between two checks of the deadline. */
const LEASES_PER_ROUND = 2_048;
/** Maximum keys in a group of leases, unless a single lease has more. */
const GROUP_KEYS = 100;
/**
 * Keepalive budget for the restored leases until the destination opens to clients. A server easily
 * handles about 10,000 per second.
 */
const KEEPALIVES_PER_SECOND = 5_000;
/** Keepalives per TTL that a restored lease gets until the destination opens to clients. */
const KEEPALIVES_PER_TTL = 2;
/**
 * Time after which etcd has certainly dropped an unanswered request. Its own timeout is 5 s plus
 * two election timeouts.
 */
const REQUEST_EXPIRY_MS = 15_000;
/**
 * The etcd version (number of writes) of an intent key while the keys that it lists are detached
 * from their leases. Reattaching them writes the intent key a second time.
 */
const DETACHED = 1;

interface LeaseTtlRestorerOptions {
  readonly client: Pick<
    EtcdClient,
    'txn' | 'range' | 'deleteRange' | 'leaseGrant' | 'leaseRevoke' | 'leaseTimeToLive'
  >;
  readonly leases: Pick<LeaseKeeper, 'forget' | 'trackGranted'>;
  /** Key of the checkpoint, which holds the promotion's progress. Intents are stored under it. */
  readonly checkpointKey: ByteString;
  readonly limits: TxnLimits;
  /**
   * Set if the destination has other writers: returns true if all of a lease's keys were replicated
   * by this etcd-syncer. Other leases are left alone.
   */
  readonly ownsKeys?: ((keys: readonly ByteString[]) => boolean) | undefined;
  /** Retries a request while the destination is down. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
  readonly signal: AbortSignal;
}

/**
 * During replication, leases at the destination are "raised" to at least --lease-ttl-floor, so that
 * they survive an outage of etcd-syncer. During a promotion, before the destination opens to
 * clients, this class restores their source TTLs, keeping their IDs and keys.
 *
 * etcd cannot shorten a lease, and revoking one deletes its keys. So the keys are detached, the
 * lease is revoked and granted again, and the keys are reattached. The transaction that detaches
 * them also stores an intent: a key that lists them, from which `recover` reattaches them after a
 * crash, in any process.
 *
 * Every transaction is conditional on the versions of the intent and of the checkpoint key, which
 * changes when the destination opens, so a delayed transaction has no effect. No other client may
 * write during this step: a key attached to a lease at that moment would be deleted with it.
 *
 * Methods throw DEST_CHECKPOINT_LOST if another process changes the checkpoint.
 */
export class LeaseTtlRestorer {
  /** The restored leases: ID to TTL in seconds, as granted by the destination. */
  readonly restored = new Map<bigint, number>();
  readonly #options: LeaseTtlRestorerOptions;
  /** Key prefix of the intents. */
  readonly #intentPrefix: ByteString;
  #checkpointVersion: number | undefined;

  constructor(options: LeaseTtlRestorerOptions) {
    this.#options = options;
    this.#intentPrefix = (options.checkpointKey + utf8ToByteString('/unbound/')) as ByteString;
  }

  /** Reattaches the keys that an earlier process left detached from their leases. */
  async recover(): Promise<void> {
    const { client, retry } = this.#options;
    const { kvs } = await retry('find keys that are detached from their leases', () =>
      client.range(keysUnder(this.#intentPrefix)),
    );
    for (const { key, value, version } of kvs ?? []) {
      if (toNumber(version) !== DETACHED) continue;
      const leases = decodeIntent(value ?? EMPTY_BYTES);
      await inParallel(leases, IN_FLIGHT, lease => this.#grant(lease));
      await this.#reattach(leases, toByteString(key ?? EMPTY_BYTES));
    }
  }

  /**
   * Deletes the intents. Until the destination has opened to clients, they are what keeps a delayed
   * transaction from detaching keys again, so call this only afterwards.
   */
  async clear(): Promise<void> {
    const { client, retry } = this.#options;
    await retry('delete the records of detached keys', () =>
      client.deleteRange(keysUnder(this.#intentPrefix)),
    );
  }

  /**
   * Recreates leases with their source TTLs. The shortest go first, since a raised TTL affects them
   * most. A lease stays raised if time or the keepalive budget runs out, if its keys do not fit
   * into one transaction, or if it has foreign keys.
   *
   * @param raised each lease's ID, and its TTL at the source in seconds
   * @param untilMs the deadline, by performance.now()
   * @param onProgress called with the number of leases processed, and the total
   */
  async restore(
    raised: readonly (readonly [bigint, number])[],
    untilMs: number,
    onProgress: (done: number, total: number) => void = () => undefined,
  ): Promise<void> {
    const queue = raised.toSorted(([, a], [, b]) => a - b);
    let keepalivesPerSecond = 0;
    for (let from = 0; from < queue.length; from += LEASES_PER_ROUND) {
      const slice = queue.slice(from, from + LEASES_PER_ROUND);
      for (const [, ttl] of slice) keepalivesPerSecond += KEEPALIVES_PER_TTL / Math.max(1, ttl);
      if (performance.now() > untilMs || keepalivesPerSecond > KEEPALIVES_PER_SECOND) return;
      const leases: Lease[] = [];
      await inParallel(slice, IN_FLIGHT, async ([id, ttl]) => {
        const keys = await this.#keysOf(id);
        if (keys === undefined || this.#options.ownsKeys?.(keys) === false) return;
        if (this.#fitsOneTxn(keys)) leases.push({ id, ttl, keys });
      });
      await inParallel(inGroups(leases), GROUPS_IN_FLIGHT, group => this.#recreate(group));
      onProgress(from + slice.length, queue.length);
    }
  }

  #keysOf(id: bigint): Promise<readonly ByteString[] | undefined> {
    const { client, retry } = this.#options;
    return retry('list the keys of a lease', () => leaseKeys(client, id));
  }

  /**
   * Returns true if the keys fit into one transaction, in which the intent repeats each key in
   * base64.
   */
  #fitsOneTxn(keys: readonly ByteString[]): boolean {
    const { maxOps, batchBytes } = this.#options.limits;
    const bytes = keys.reduce((sum, key) => sum + 3 * key.length, 0);
    return keys.length < maxOps && bytes < batchBytes;
  }

  async #recreate(group: readonly Lease[]): Promise<void> {
    const { leases, ownsKeys, signal } = this.#options;
    signal.throwIfAborted();
    // The name is unique, so a transaction that finds the intent already present is a retry of one
    // that was applied.
    const name = randomBytes(16).toString('hex');
    const intentKey = (this.#intentPrefix + utf8ToByteString(name)) as ByteString;
    // Version 0 (`DETACHED - 1`) means that the intent key does not exist yet.
    const isDetached = await this.#write(intentKey, DETACHED - 1, [
      writer => writePutOp(writer, intentKey, encodeIntent(group), 0n),
      ...group.flatMap(({ keys }) => keys.map(key => bindOperation(key, 0n))),
    ]);
    // One of the leases has just expired, and its keys with it.
    if (!isDetached) return;
    await inParallel(group, IN_FLIGHT / GROUPS_IN_FLIGHT, async lease => {
      // Another writer may have attached a key since the first lookup, which can be seconds old.
      // Revoking the lease would delete that key.
      if (ownsKeys !== undefined && (await this.#keysOf(lease.id))?.length !== 0) return;
      leases.forget(lease.id);
      await this.#revoke(lease.id);
      await this.#grant(lease);
    });
    await this.#reattach(group, intentKey);
  }

  /**
   * Revokes a lease. An unanswered attempt could arrive late and revoke the recreated lease, so
   * this waits out its timeout.
   */
  async #revoke(id: bigint): Promise<void> {
    const { client, retry, signal } = this.#options;
    let isAnswered = true;
    await retry('revoke a lease to restore its TTL', async () => {
      try {
        await revokeLease(client, id);
      } catch (error) {
        isAnswered = false;
        throw error;
      }
    });
    if (!isAnswered) await pause(REQUEST_EXPIRY_MS, signal);
  }

  async #grant({ id, ttl }: Lease): Promise<void> {
    const { client, leases, retry } = this.#options;
    const { granted, isNew } = await retry('grant a lease with its source TTL', async () => {
      try {
        const answer = await client.leaseGrant(id, ttl);
        if (!answer.error) return { granted: answer.ttl, isNew: true };
        throw new SyncerError('DEST_REFUSED', `lease ${id.toString(16)}: ${answer.error}`);
      } catch (error) {
        if (!isEtcdError(error, 'lease already exists')) throw error;
        // Either an earlier attempt granted it, or a crash happened before it was revoked.
        return { granted: (await leaseTimes(client, id)).granted, isNew: false };
      }
    });
    // etcd raises a TTL that is below its minimum, so a new lease can exceed `ttl`.
    if (isNew || granted <= ttl) this.restored.set(id, granted);
    leases.trackGranted(id, granted, KEEPALIVES_PER_TTL);
  }

  /**
   * Reattaches keys to their leases. If a key is gone, etcd rejects the transaction, and the keys
   * are then attached one by one.
   */
  async #reattach(group: readonly Lease[], intentKey: ByteString): Promise<void> {
    const binds = group.flatMap(({ id, keys }) => keys.map(key => bindOperation(key, id)));
    const done: Operation = writer => writePutOp(writer, intentKey, EMPTY_BYTES, 0n);
    if (await this.#write(intentKey, DETACHED, [...binds, done])) return;
    for (const bind of binds) await this.#write(intentKey, DETACHED, [bind]);
    await this.#write(intentKey, DETACHED, [done]);
  }

  /**
   * Runs the operations in one transaction if the intent has the given version, so that a repeat
   * has no effect. Returns false, having changed nothing, if a key is gone.
   */
  async #write(
    intentKey: ByteString,
    intentVersion: number,
    ops: readonly Operation[],
  ): Promise<boolean> {
    const { client, checkpointKey, limits, retry } = this.#options;
    const version = await this.#versionOfCheckpoint();
    const writer = new Writer(4_096);
    writeVersionCompare(writer, checkpointKey, version);
    writeVersionCompare(writer, intentKey, intentVersion);
    writeOps(writer, ops, limits.childOps);
    const request = writer.finish();
    return await retry('change the lease bindings of keys', async () => {
      try {
        const { succeeded } = await client.txn(request);
        if (succeeded !== true) await this.#requireCheckpointVersion(version);
        return true;
      } catch (error) {
        if (isEtcdError(error, 'key not found')) return false;
        throw error;
      }
    });
  }

  async #requireCheckpointVersion(version: number): Promise<void> {
    if ((await this.#readVersion()) === version) return;
    const text = 'another process changed the promotion record';
    throw new SyncerError('DEST_CHECKPOINT_LOST', text);
  }

  async #versionOfCheckpoint(): Promise<number> {
    this.#checkpointVersion ??= await this.#options.retry('read the checkpoint', () =>
      this.#readVersion(),
    );
    return this.#checkpointVersion;
  }

  async #readVersion(): Promise<number> {
    const { client, checkpointKey } = this.#options;
    const { kvs } = await client.range({ key: fromByteString(checkpointKey) });
    return toNumber(kvs?.[0]?.version);
  }
}

/** Encodes one operation into the success list of a transaction. */
type Operation = (writer: Writer) => void;

function bindOperation(key: ByteString, lease: bigint): Operation {
  return writer => writeBindOp(writer, key, lease);
}

/** @param childOps operations per nested transaction, or 0 for no nesting */
function writeOps(writer: Writer, ops: readonly Operation[], childOps: number): void {
  if (childOps === 0 || ops.length <= childOps) {
    for (const write of ops) write(writer);
    return;
  }
  for (let from = 0; from < ops.length; from += childOps) {
    const child = new Writer(4_096);
    for (const write of ops.slice(from, from + childOps)) write(child);
    const bytes = child.finish();
    writeNestedTxnHead(writer, bytes.length);
    writer.raw(bytes);
  }
}

/** Splits leases into groups that each share a transaction. */
function inGroups(leases: readonly Lease[]): Lease[][] {
  const groups: Lease[][] = [];
  let room = 0;
  for (const lease of leases) {
    // A lease without keys still takes space in the intent.
    const size = Math.max(1, lease.keys.length);
    if (size > room) {
      groups.push([]);
      room = GROUP_KEYS;
    }
    groups.at(-1)?.push(lease);
    room -= size;
  }
  return groups;
}

const FORMAT_VERSION = 1;

/** A lease to recreate, with its source TTL in seconds and its keys. */
interface Lease {
  readonly id: bigint;
  readonly ttl: number;
  readonly keys: readonly ByteString[];
}

/** Encodes an intent: the leases, and the keys that are temporarily detached from them. */
function encodeIntent(leases: readonly Lease[]): Uint8Array {
  const rows = leases.map(({ id, ttl, keys }) => ({
    // A JSON number cannot hold 64 bits.
    id: id.toString(),
    ttl,
    keys: keys.map(key => Buffer.from(key, 'latin1').toString('base64')),
  }));
  return Buffer.from(JSON.stringify({ format: FORMAT_VERSION, leases: rows }));
}

/** Throws DEST_CHECKPOINT_FORMAT if the bytes are not an intent in the current format. */
function decodeIntent(bytes: Uint8Array): Lease[] {
  try {
    const { format, leases } = JSON.parse(Buffer.from(bytes).toString('utf8')) as {
      format: unknown;
      leases: { id: string; ttl: number; keys: string[] }[];
    };
    if (format !== FORMAT_VERSION) throw new Error(`format ${String(format)}`);
    return leases.map(({ id, ttl, keys }) => ({
      id: BigInt(id),
      ttl,
      keys: keys.map(key => toByteString(Buffer.from(key, 'base64'))),
    }));
  } catch (cause) {
    const text =
      'a record of keys detached from their leases, stored under the checkpoint key, is unreadable';
    throw new SyncerError('DEST_CHECKPOINT_FORMAT', text, {}, { cause });
  }
}
