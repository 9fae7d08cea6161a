// The writes of kube-apiserver (k8s.io/apiserver, pkg/storage/etcd3), from a fixed seed.
import { createHash } from 'node:crypto';
import type { ByteString } from '../src/base/model/bytes.ts';
import { Writer } from '../src/etcd/wire/cursor.ts';
import { etcdserverpb as pb } from '../src/etcd/wire/generated/rpc.js';
import { FAILURE, writePutOp, writeVersionCompare } from '../src/etcd/wire/txn-encode.ts';
import { forEachNumber, type RawClient, rangeOf, revisionOf } from './raw-client.ts';
import type { Send, Workload } from './workloads.ts';

export const REGISTRY = '/registry/' as ByteString;
const COMPACT_KEY = 'compact_rev_key' as ByteString;
const SEED = 'etcd-syncer';
const OBJECTS = 3_000;
/** The first objects are small and renewed often, like the Leases of leader elections. */
const HOT_OBJECTS = 10;
const VALUE_BYTES = { min: 512, max: 5 * 1024 };
/** Shares of all requests. The rest update an object that is not hot. */
const SHARES = { event: 0.1, hot: 0.2, conflict: 0.02 };
/** Events share a lease for this many requests. */
const LEASE_EVERY = 1_000;
const LEASE_TTL = 3_660;
const CREATES_IN_FLIGHT = 64;
const NOISE = createHash('shake256', { outputLength: 1024 ** 2 })
  .update(SEED)
  .digest();

export interface KubernetesRequest {
  /** An `event` creates a key with a lease. A `conflict` is an update with a stale revision. */
  readonly kind: 'update' | 'conflict' | 'event';
  readonly key: ByteString;
  readonly value: Uint8Array;
}

/** The request with this number, which is the same in every run. */
export function kubernetesRequest(number: number): KubernetesRequest {
  const share = random(number, 0);
  if (share < SHARES.event) {
    const key = `${REGISTRY}events/default/event-${number}` as ByteString;
    return { kind: 'event', key, value: valueFor(number, VALUE_BYTES.min) };
  }
  const [from, to] = share < SHARES.event + SHARES.hot ? [0, HOT_OBJECTS] : [HOT_OBJECTS, OBJECTS];
  const { key, bytes } = objectAt(from + Math.floor((to - from) * random(number, 1)));
  const kind = share < 1 - SHARES.conflict ? 'update' : 'conflict';
  return { kind, key, value: valueFor(number, bytes) };
}

/** @param compactEvery a compaction follows the middle request of each run of this many */
export function kubernetesWorkload(compactEvery: number): Workload {
  return async client => {
    const write = writerTo(client, await loadObjects(client));
    const half = Math.floor(compactEvery / 2);
    return async number => {
      const revision = await write(number);
      if (number % compactEvery === half) await compact(client, half);
      return revision;
    };
  };
}

/** Creates the objects that are missing. Returns the mod_revision of every key. */
async function loadObjects(client: RawClient): Promise<Map<string, number>> {
  const { kvs } = await client.range({ ...rangeOf(REGISTRY), keys_only: true });
  const revisions = new Map(
    kvs.map(kv => [Buffer.from(kv.key ?? []).toString('latin1'), Number(String(kv.mod_revision))]),
  );
  await forEachNumber(0, OBJECTS, CREATES_IN_FLIGHT, async index => {
    const { key, bytes } = objectAt(index);
    if (revisions.has(key)) return;
    revisions.set(key, revisionOf(await client.txn(swap(key, 0, valueFor(0, bytes)))));
  });
  return revisions;
}

function writerTo(client: RawClient, revisions: Map<string, number>): Send {
  const leases = new Map<number, Promise<bigint>>();
  const leaseFor = (number: number): Promise<bigint> => {
    const index = Math.floor(number / LEASE_EVERY);
    const lease = leases.get(index) ?? grant(client);
    leases.set(index, lease);
    return lease;
  };
  const write = async (number: number, { kind, key, value }: KubernetesRequest) => {
    const expected = (revisions.get(key) ?? 0) - (kind === 'conflict' ? 1 : 0);
    const lease = kind === 'event' ? await leaseFor(number) : 0n;
    const response = await client.txn(swap(key, expected, value, lease));
    if (response.succeeded === (kind === 'conflict'))
      throw new Error(`the ${kind} of ${key} ${response.succeeded ? 'succeeded' : 'failed'}`);
    if (!response.succeeded) return 0;
    revisions.set(key, revisionOf(response));
    return revisionOf(response);
  };
  // A write waits for the key's previous one, whose revision it compares.
  const latest = new Map<string, Promise<number>>();
  return number => {
    const request = kubernetesRequest(number);
    const written = Promise.resolve(latest.get(request.key)).then(() => write(number, request));
    latest.set(request.key, written);
    return written;
  };
}

/** Puts the value if the key has this mod_revision (0 = absent). A failed update reads the key. */
function swap(key: ByteString, revision: number, value: Uint8Array, lease = 0n): Uint8Array {
  // Compare: result EQUAL, target MOD, key, mod_revision.
  const compare = new Writer().uintField(1, 0).uintField(2, 2).byteStringField(3, key);
  const txn = new Writer(value.length + 256).bytesField(1, compare.uintField(6, revision).finish());
  writePutOp(txn, key, value, lease);
  if (revision > 0) writeFailureRead(txn, key);
  return txn.finish();
}

function writeFailureRead(txn: Writer, key: ByteString): void {
  const op = new Writer().bytesField(1, new Writer().byteStringField(1, key).finish()).finish();
  txn.uint(FAILURE).uint(op.length).raw(op);
}

async function grant(client: RawClient): Promise<bigint> {
  const request = new Writer().uintField(1, LEASE_TTL).finish();
  const { ID } = pb.LeaseGrantResponse.decode(await client.call('Lease/LeaseGrant', request));
  return BigInt(String(ID));
}

/** Claims the compaction in a key, as API servers do, and keeps the last `kept` revisions. */
async function compact(client: RawClient, kept: number): Promise<void> {
  const current = await client.range({ key: Buffer.from(COMPACT_KEY) });
  const revision = Math.max(1, revisionOf(current) - kept);
  const txn = new Writer();
  writeVersionCompare(txn, COMPACT_KEY, Number(String(current.kvs[0]?.version ?? 0)));
  writePutOp(txn, COMPACT_KEY, Buffer.from(String(revision)), 0n);
  writeFailureRead(txn, COMPACT_KEY);
  if ((await client.txn(txn.finish())).succeeded) await client.compact(revision);
}

function objectAt(index: number): { readonly key: ByteString; readonly bytes: number } {
  const { min, max } = VALUE_BYTES;
  const [path, bytes] =
    index < HOT_OBJECTS
      ? [`leases/kube-system/controller-${index}`, min]
      : [`pods/namespace-${index % 30}/pod-${index}`, min + (max - min) * random(index, 2)];
  return { key: `${REGISTRY}${path}` as ByteString, bytes: Math.round(bytes) };
}

function valueFor(number: number, bytes: number): Uint8Array {
  const start = Math.floor((NOISE.length - bytes) * random(number, 3));
  return Buffer.concat([Buffer.from(`${number}:`), NOISE.subarray(start, start + bytes)], bytes);
}

/** A number in [0, 1) that depends only on the arguments and the seed (MurmurHash3's finalizer). */
function random(number: number, stream: number): number {
  let hash = number ^ NOISE.readInt32LE(4 * stream);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35);
  return ((hash ^ (hash >>> 16)) >>> 0) / 2 ** 32;
}
