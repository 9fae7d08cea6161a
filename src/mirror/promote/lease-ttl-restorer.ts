import { randomBytes } from 'node:crypto';
import { SyncerError } from '../../base/errors/errors.ts';
import {
  type ByteString,
  EMPTY_BYTES,
  fromByteString,
  toByteString,
  utf8ToByteString,
} from '../../base/model/bytes.ts';
import { Condition } from '../../base/util/condition.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { pause } from '../../base/util/pause.ts';
import type { TxnLimits } from '../../config/txn-limits.ts';
import type { ClusterWriter } from '../../etcd/client/cluster-writer.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { leaseKeys, leaseTimes, revokeLease } from '../../etcd/client/leases.ts';
import { keysUnder } from '../../etcd/client/prefix.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import {
  writeBindOp,
  writeLeaseCompare,
  writeNestedTxnHead,
  writePutOp,
  writeVersionCompare,
} from '../../etcd/wire/txn-encode.ts';
import type { LeaseKeeper } from '../writer/leases/lease-keeper.ts';
import type { PromotedPairs } from './promoted-pairs.ts';

/** Maximum keys in a group of leases, unless a single lease has more. */
const GROUP_KEYS = 64;
/**
 * etcd commits its database after every revoke, which limits the whole step. It works on one group
 * while the next is being sent. A longer queue would make requests time out on a slow disk.
 */
const REVOKES_IN_FLIGHT = 2 * GROUP_KEYS;
/** Enough that a group is always ready to be revoked, while the others are at their other steps. */
const GROUPS_IN_FLIGHT = 12;
/** Leases that are looked up at once, between two checks of the deadline. */
const LEASES_PER_ROUND = 256;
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
  readonly client: Pick<EtcdClient, 'range' | 'deleteRange' | 'leaseTimeToLive'>;
  readonly writer: ClusterWriter;
  readonly leases: Pick<LeaseKeeper, 'forget' | 'trackGranted'>;
  /** Key of the checkpoint, which holds the promotion's progress. Intents are stored under it. */
  readonly checkpointKey: ByteString;
  readonly limits: TxnLimits;
  /**
   * Set if the destination has other writers: returns true if all of a lease's keys were replicated
   * by this etcd-syncer. Other leases are left alone.
   */
  readonly ownsKeys?: ((keys: readonly ByteString[]) => boolean) | undefined;
  /** Finds the pairs whose keys on a lease are no reason to leave it alone. */
  readonly findPromotedPairs?: (() => Promise<PromotedPairs>) | undefined;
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
 * A "shared" lease also has keys of pairs that were promoted earlier, whose clients may already be
 * writing. Each of its keys is detached and reattached only if no client has given it another lease.
 *
 * Methods throw DEST_CHECKPOINT_LOST if another process changes the checkpoint.
 */
export class LeaseTtlRestorer {
  /** The restored leases: ID to TTL in seconds, as granted by the destination. */
  readonly restored = new Map<bigint, number>();
  /** Shared leases whose owners may not renew them for a while: ID to that time in seconds. */
  readonly keepaliveDelays = new Map<bigint, number>();
  readonly #options: LeaseTtlRestorerOptions;
  /** Key prefix of the intents. */
  readonly #intentPrefix: ByteString;
  readonly #revokesFinished = new Condition();
  #revokesInFlight = 0;
  #checkpointVersion: number | undefined;
  #promotedPairs: PromotedPairs | undefined;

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
      await inParallel(leases, GROUP_KEYS, lease => this.#grant(lease));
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
   * into one transaction, or if it has foreign keys other than those of promoted pairs.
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
    const { findPromotedPairs, retry } = this.#options;
    this.#promotedPairs =
      findPromotedPairs && (await retry('find promoted pairs', findPromotedPairs));
    const groups = this.#groups(raised, untilMs);
    let done = 0;
    const work = async (): Promise<void> => {
      for await (const group of groups) {
        await this.#recreate(group);
        done += group.length;
        onProgress(done, raised.length);
      }
    };
    await Promise.all(Array.from({ length: GROUPS_IN_FLIGHT }, work));
  }

  /** Looks up the leases' keys on demand, and yields the leases that can be restored. */
  async *#groups(
    raised: readonly (readonly [bigint, number])[],
    untilMs: number,
  ): AsyncGenerator<readonly Lease[]> {
    const queue = raised.toSorted(([, a], [, b]) => a - b);
    let keepalivesPerSecond = 0;
    for (let from = 0; from < queue.length; from += LEASES_PER_ROUND) {
      const slice = queue.slice(from, from + LEASES_PER_ROUND);
      for (const [, ttl] of slice) keepalivesPerSecond += KEEPALIVES_PER_TTL / Math.max(1, ttl);
      if (performance.now() > untilMs || keepalivesPerSecond > KEEPALIVES_PER_SECOND) return;
      const leases: Lease[] = [];
      await inParallel(slice, LEASES_PER_ROUND, async ([id, ttl]) => {
        const keys = await this.#keysOf(id);
        if (keys === undefined) return;
        const others = keys.filter(key => this.#promotedPairs?.covers(key) !== true);
        if (this.#options.ownsKeys?.(others) === false) return;
        const lease = { id, ttl, keys, isShared: others.length < keys.length };
        if (this.#fitsOneTxn(lease)) leases.push(lease);
      });
      yield* inGroups(leases);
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
  #fitsOneTxn({ keys, isShared }: Lease): boolean {
    const { maxOps, childOps, batchBytes } = this.#options.limits;
    const bytes = keys.reduce((sum, key) => sum + (isShared ? 4 : 3) * key.length, 0);
    // A shared lease also needs a compare for each key, and compares cannot be nested.
    const maxKeys = isShared ? (childOps || maxOps) - 1 : maxOps;
    return keys.length < maxKeys && bytes < batchBytes;
  }

  /** Sends each step's requests together, so that they share a write to the server's raft log. */
  async #recreate(group: readonly Lease[]): Promise<void> {
    this.#options.signal.throwIfAborted();
    // The name is unique, so a transaction that finds the intent already present is a retry of one
    // that was applied.
    const name = randomBytes(16).toString('hex');
    const intentKey = (this.#intentPrefix + utf8ToByteString(name)) as ByteString;
    if (!(await this.#detach(group, intentKey))) return;
    const revoked = await this.#revokeDetached(group);
    await inParallel(revoked, GROUP_KEYS, lease => this.#grant(lease));
    await this.#reattach(group, intentKey);
  }

  /** Returns the leases that were revoked. */
  async #revokeDetached(group: readonly Lease[]): Promise<readonly Lease[]> {
    const { leases, ownsKeys } = this.#options;
    const hasRoom = (): boolean => this.#revokesInFlight + group.length <= REVOKES_IN_FLIGHT;
    while (!hasRoom()) await this.#revokesFinished.until(hasRoom);
    this.#revokesInFlight += group.length;
    const revoked: Lease[] = [];
    try {
      await inParallel(group, GROUP_KEYS, async lease => {
        if (lease.isShared) await this.#noteKeepaliveDelay(lease);
        // Another writer may have attached a key since the first lookup, which can be seconds old.
        // Revoking the lease would delete that key.
        if (ownsKeys !== undefined && (await this.#keysOf(lease.id))?.length !== 0) return;
        leases.forget(lease.id);
        await this.#revoke(lease.id);
        revoked.push(lease);
      });
    } finally {
      this.#revokesInFlight -= group.length;
      this.#revokesFinished.notify();
    }
    return revoked;
  }

  /**
   * Returns false if a lease has just expired with its keys, or if the user may not write another
   * pair's keys. If a compare of a shared lease fails, its keys stay attached, so it is not revoked.
   */
  async #detach(group: readonly Lease[], intentKey: ByteString): Promise<boolean> {
    const shared = group.filter(({ isShared }) => isShared);
    const ops: Operation[] = [
      writer => writePutOp(writer, intentKey, encodeIntent(group), 0n),
      ...group.flatMap(({ keys }) => keys.map(key => bindOperation(key, 0n))),
    ];
    const bindings = shared.flatMap(({ id, keys }) => keys.map((key): Binding => [key, id]));
    try {
      // Version 0 (`DETACHED - 1`) means that the intent key does not exist yet.
      return await this.#write(intentKey, DETACHED - 1, ops, bindings);
    } catch (error) {
      if (shared.length > 0 && isEtcdError(error, 'permission denied')) return false;
      throw error;
    }
  }

  async #noteKeepaliveDelay({ id, keys }: Lease): Promise<void> {
    const seconds = await this.#options.retry(
      "read a lease's remaining TTL",
      async () => (await this.#promotedPairs?.keepaliveDelay(id, keys)) ?? 0,
    );
    if (seconds > 0) this.keepaliveDelays.set(id, seconds);
  }

  /**
   * Revokes a lease. An unanswered attempt could arrive late and revoke the recreated lease, so
   * this waits out its timeout.
   */
  async #revoke(id: bigint): Promise<void> {
    const { writer, retry, signal } = this.#options;
    let isAnswered = true;
    await retry('revoke a lease to restore its TTL', async () => {
      try {
        await revokeLease(writer, id);
      } catch (error) {
        isAnswered = false;
        throw error;
      }
    });
    if (!isAnswered) await pause(REQUEST_EXPIRY_MS, signal);
  }

  async #grant({ id, ttl }: Lease): Promise<void> {
    const { client, writer, leases, retry } = this.#options;
    const { granted, isNew } = await retry('grant a lease with its original TTL', async () => {
      try {
        const answer = await writer.leaseGrant(id, ttl);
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
   * are then attached one by one, as those of a shared lease always are.
   */
  async #reattach(group: readonly Lease[], intentKey: ByteString): Promise<void> {
    const binds = group.flatMap(({ id, keys }) => keys.map(key => bindOperation(key, id)));
    const done: Operation = writer => writePutOp(writer, intentKey, EMPTY_BYTES, 0n);
    const isShared = group.some(lease => lease.isShared);
    if (!isShared && (await this.#write(intentKey, DETACHED, [...binds, done]))) return;
    for (const { id, keys } of group) {
      for (const key of keys)
        await this.#write(intentKey, DETACHED, [bindOperation(key, id)], [[key, 0n]]);
    }
    await this.#write(intentKey, DETACHED, [done]);
  }

  /**
   * Runs the operations in one transaction if the intent has the given version, so that a repeat
   * has no effect. Returns false, having changed nothing, if a key is gone.
   *
   * @param bindings further conditions: the lease that each of these keys must have
   */
  async #write(
    intentKey: ByteString,
    intentVersion: number,
    ops: readonly Operation[],
    bindings: readonly Binding[] = [],
  ): Promise<boolean> {
    const { checkpointKey, limits, retry } = this.#options;
    const version = await this.#versionOfCheckpoint();
    const writer = new Writer(4_096);
    writeVersionCompare(writer, checkpointKey, version);
    writeVersionCompare(writer, intentKey, intentVersion);
    for (const [key, lease] of bindings) writeLeaseCompare(writer, key, lease);
    writeOps(writer, ops, limits.childOps);
    const request = writer.finish();
    return await retry('change the lease bindings of keys', async () => {
      try {
        const { succeeded } = await this.#options.writer.txn(request);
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

type Binding = readonly [key: ByteString, lease: bigint];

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
    // A lease without keys still takes space in the intent. A shared one gets its own group.
    const size = lease.isShared ? GROUP_KEYS : Math.max(1, lease.keys.length);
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
  /** True if some of the keys belong to pairs that were promoted earlier. */
  readonly isShared: boolean;
}

/** Encodes an intent: the leases, and the keys that are temporarily detached from them. */
function encodeIntent(leases: readonly Lease[]): Uint8Array {
  const rows = leases.map(({ id, ttl, keys, isShared }) => ({
    // A JSON number cannot hold 64 bits.
    id: id.toString(),
    ttl,
    keys: keys.map(key => Buffer.from(key, 'latin1').toString('base64')),
    shared: isShared || undefined,
  }));
  return Buffer.from(JSON.stringify({ format: FORMAT_VERSION, leases: rows }));
}

/** Throws DEST_CHECKPOINT_FORMAT if the bytes are not an intent in the current format. */
function decodeIntent(bytes: Uint8Array): Lease[] {
  try {
    const { format, leases } = JSON.parse(Buffer.from(bytes).toString('utf8')) as {
      format: unknown;
      leases: { id: string; ttl: number; keys: string[]; shared?: boolean }[];
    };
    if (format !== FORMAT_VERSION) throw new Error(`format ${String(format)}`);
    return leases.map(({ id, ttl, keys, shared }) => ({
      id: BigInt(id),
      ttl,
      keys: keys.map(key => toByteString(Buffer.from(key, 'base64'))),
      isShared: shared === true,
    }));
  } catch (cause) {
    const text =
      'a record of keys detached from their leases, stored under the checkpoint key, is unreadable';
    throw new SyncerError('DEST_CHECKPOINT_FORMAT', text, {}, { cause });
  }
}
