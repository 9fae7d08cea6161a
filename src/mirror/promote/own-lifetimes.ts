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

/** Requests under way at once: enough to share the server's fsyncs. */
const IN_FLIGHT = 128;
/** Groups of leases that are made anew at once; they share the IN_FLIGHT requests. */
const GROUPS_AT_ONCE = 8;
/** Leases that are made anew between two looks at the clock. */
const AT_ONCE = 2_048;
/** Keys that a group of leases has together, unless one alone has more. */
const GROUP_KEYS = 100;
/** Total keepalives a second that these leases may cost until clients come: a server handles some 10,000 with ease. */
const KEEPALIVES_PER_SECOND = 5_000;
/** Keepalives that a lease gets per TTL until clients come. */
const KEEPALIVES = 2;
/** Time after which etcd has given up an unanswered request: its own timeout is 5 s and two elections. */
const LATE_MS = 15_000;
/** Version of a note's key while its keys are detached from their leases; the next version means bound again. */
const UNBOUND = 1;

interface OwnLifetimesOptions {
  readonly client: Pick<
    EtcdClient,
    'txn' | 'range' | 'deleteRange' | 'leaseGrant' | 'leaseRevoke' | 'leaseTimeToLive'
  >;
  readonly leases: Pick<LeaseKeeper, 'forget' | 'hold'>;
  /** Key of the promoted checkpoint; notes lie below it. */
  readonly checkpointKey: ByteString;
  readonly limits: TxnLimits;
  /** At a shared destination: tells whether all of a lease's keys are this pair's. Other leases stay as they are. */
  readonly ownsKeys?: ((keys: readonly ByteString[]) => boolean) | undefined;
  /** Retries a request while the destination is down. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
  readonly signal: AbortSignal;
}

/**
 * Gives leases the TTL that they have at the source, under their IDs and with their keys, before clients come. etcd can't
 * shorten a lease, and ends one with its keys: so the keys are taken off, the lease is revoked and granted anew, and the
 * keys are bound to it again. The transaction that takes them off leaves a note of them at the destination, by which
 * `finish` binds them after a crash, in whatever process.
 *
 * Every transaction asks for the version of the checkpoint, which changes when clients are let in, and of the note: one that
 * arrives late does nothing. Nobody else may write meanwhile: a key that is bound to a lease in that moment ends with it.
 *
 * Errors of all calls: permanent ones of the client, DEST_CHECKPOINT_LOST, DEST_CHECKPOINT_FORMAT; the signal's reason.
 */
export class OwnLifetimes {
  /** Leases that have their own TTL: ID to TTL in seconds, as the destination granted it. */
  readonly own = new Map<bigint, number>();
  readonly #options: OwnLifetimesOptions;
  /** Key prefix of the notes. */
  readonly #notes: ByteString;
  #checkpointVersion: number | undefined;

  constructor(options: OwnLifetimesOptions) {
    this.#options = options;
    this.#notes = (options.checkpointKey + utf8ToByteString('/unbound/')) as ByteString;
  }

  /** Binds the keys that a process before this one has taken off their leases. */
  async finish(): Promise<void> {
    const { client, retry } = this.#options;
    const { kvs } = await retry('look for keys without their leases', () =>
      client.range(keysUnder(this.#notes)),
    );
    for (const { key, value, version } of kvs ?? []) {
      if (toNumber(version) !== UNBOUND) continue;
      const leases = decodeUnbound(value ?? EMPTY_BYTES);
      await inParallel(leases, IN_FLIGHT, lease => this.#grant(lease));
      await this.#bind(leases, toByteString(key ?? EMPTY_BYTES));
    }
  }

  /** Deletes the notes, which are kept until clients were let in. */
  async clear(): Promise<void> {
    const { client, retry } = this.#options;
    await retry('delete the notes of keys', () => client.deleteRange(keysUnder(this.#notes)));
  }

  /**
   * Makes leases anew, shortest TTL first, since a raised TTL hurts those most. A lease stays as it is when time runs
   * out, when it has too many keys for one transaction, or when it carries foreign keys.
   *
   * @param raised ID and TTL at the source, in seconds
   * @param untilMs when to stop, on the clock of performance.now()
   * @param onProgress called with the number of leases looked at, and the total
   */
  async give(
    raised: readonly (readonly [bigint, number])[],
    untilMs: number,
    onProgress: (done: number, total: number) => void = () => undefined,
  ): Promise<void> {
    const queue = raised.toSorted(([, a], [, b]) => a - b);
    let keepalives = 0;
    for (let from = 0; from < queue.length; from += AT_ONCE) {
      const slice = queue.slice(from, from + AT_ONCE);
      for (const [, ttl] of slice) keepalives += KEEPALIVES / Math.max(1, ttl);
      if (performance.now() > untilMs || keepalives > KEEPALIVES_PER_SECOND) return;
      const leases: Lease[] = [];
      await inParallel(slice, IN_FLIGHT, async ([id, ttl]) => {
        const keys = await this.#keysOf(id);
        if (keys === undefined || this.#options.ownsKeys?.(keys) === false) return;
        if (this.#fit(keys)) leases.push({ id, ttl, keys });
      });
      await inParallel(inGroups(leases), GROUPS_AT_ONCE, group => this.#makeAnew(group));
      onProgress(from + slice.length, queue.length);
    }
  }

  #keysOf(id: bigint): Promise<readonly ByteString[] | undefined> {
    const { client, retry } = this.#options;
    return retry('ask for the keys of a lease', () => leaseKeys(client, id));
  }

  /** Returns true when the keys fit into one transaction, in which the note repeats each key in base64. */
  #fit(keys: readonly ByteString[]): boolean {
    const { maxOps, batchBytes } = this.#options.limits;
    const bytes = keys.reduce((sum, key) => sum + 3 * key.length, 0);
    return keys.length < maxOps && bytes < batchBytes;
  }

  async #makeAnew(group: readonly Lease[]): Promise<void> {
    const { leases, ownsKeys, signal } = this.#options;
    signal.throwIfAborted();
    // The name is unique, so a transaction that finds the note already there has been applied before.
    const name = randomBytes(16).toString('hex');
    const note = (this.#notes + utf8ToByteString(name)) as ByteString;
    const isUnbound = await this.#write(note, UNBOUND - 1, [
      writer => writePutOp(writer, note, encodeUnbound(group), 0n),
      ...group.flatMap(({ keys }) => keys.map(key => bindOf(key, 0n))),
    ]);
    // One of the leases has just ended, and its keys with it.
    if (!isUnbound) return;
    await inParallel(group, IN_FLIGHT / GROUPS_AT_ONCE, async lease => {
      // Another pair may have bound a key since the first lookup, which can be seconds old.
      if (ownsKeys !== undefined && (await this.#keysOf(lease.id))?.length !== 0) return;
      leases.forget(lease.id);
      await this.#revoke(lease.id);
      await this.#grant(lease);
    });
    await this.#bind(group, note);
  }

  /** Revokes a lease. An unanswered attempt could arrive late and revoke the new lease, so its timeout is waited out. */
  async #revoke(id: bigint): Promise<void> {
    const { client, retry, signal } = this.#options;
    let isAnswered = true;
    await retry('end a lease to make it anew', async () => {
      try {
        await revokeLease(client, id);
      } catch (error) {
        isAnswered = false;
        throw error;
      }
    });
    if (!isAnswered) await pause(LATE_MS, signal);
  }

  async #grant({ id, ttl }: Lease): Promise<void> {
    const { client, leases, retry } = this.#options;
    const { granted, isNew } = await retry('make a lease anew', async () => {
      try {
        const answer = await client.leaseGrant(id, ttl);
        if (!answer.error) return { granted: answer.ttl, isNew: true };
        throw new SyncerError('DEST_REFUSED', `lease ${id.toString(16)}: ${answer.error}`);
      } catch (error) {
        if (!isEtcdError(error, 'lease already exists')) throw error;
        // An attempt before this one has granted it, or a crash came before its end.
        return { granted: (await leaseTimes(client, id)).granted, isNew: false };
      }
    });
    // etcd raises a TTL below its own minimum.
    if (isNew || granted <= ttl) this.own.set(id, granted);
    leases.hold(id, granted, KEEPALIVES);
  }

  /** Binds keys to their leases again. If a key is gone, etcd refuses the transaction: then each is bound separately. */
  async #bind(group: readonly Lease[], note: ByteString): Promise<void> {
    const binds = group.flatMap(({ id, keys }) => keys.map(key => bindOf(key, id)));
    const done: Operation = writer => writePutOp(writer, note, EMPTY_BYTES, 0n);
    if (await this.#write(note, UNBOUND, [...binds, done])) return;
    for (const bind of binds) await this.#write(note, UNBOUND, [bind]);
    await this.#write(note, UNBOUND, [done]);
  }

  /**
   * Does all operations in one transaction while the note has that version; nothing when it was done before. Returns false,
   * and has done nothing, when a key is gone.
   */
  async #write(note: ByteString, noteVersion: number, ops: readonly Operation[]): Promise<boolean> {
    const { client, checkpointKey, limits, retry } = this.#options;
    const version = await this.#versionOfCheckpoint();
    const writer = new Writer(4_096);
    writeVersionCompare(writer, checkpointKey, version);
    writeVersionCompare(writer, note, noteVersion);
    writeOps(writer, ops, limits.childOps);
    const request = writer.finish();
    return await retry('change what keys are bound to', async () => {
      try {
        const { succeeded } = await client.txn(request);
        if (succeeded !== true) await this.#requireMark(version);
        return true;
      } catch (error) {
        if (isEtcdError(error, 'key not found')) return false;
        throw error;
      }
    });
  }

  async #requireMark(version: number): Promise<void> {
    if ((await this.#readVersion()) === version) return;
    const text = 'the mark of the promotion was changed by another process';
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

/** An operation that writes itself into the success list of a transaction. */
type Operation = (writer: Writer) => void;

function bindOf(key: ByteString, lease: bigint): Operation {
  return writer => writeBindOp(writer, key, lease);
}

/** @param childOps operations of a nested transaction; 0 = all lie flat */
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
    // A lease without keys still takes space in the note.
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

/** A lease that is made anew: its TTL at the source in seconds, and the keys that are bound to it. */
interface Lease {
  readonly id: bigint;
  readonly ttl: number;
  readonly keys: readonly ByteString[];
}

/** The note at the destination of keys that are without their leases for a moment. */
function encodeUnbound(leases: readonly Lease[]): Uint8Array {
  const rows = leases.map(({ id, ttl, keys }) => ({
    // A JSON number can't hold 64 bits.
    id: id.toString(),
    ttl,
    keys: keys.map(key => Buffer.from(key, 'latin1').toString('base64')),
  }));
  return Buffer.from(JSON.stringify({ format: FORMAT_VERSION, leases: rows }));
}

/** Errors: DEST_CHECKPOINT_FORMAT when the bytes are not a note in our format. */
function decodeUnbound(bytes: Uint8Array): Lease[] {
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
    const text = "a note below the checkpoint, of keys without their leases, can't be read";
    throw new SyncerError('DEST_CHECKPOINT_FORMAT', text, {}, { cause });
  }
}
