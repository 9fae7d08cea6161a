import { type ByteString, EMPTY_BYTES, toByteString } from '../../../base/model/bytes.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { keysUnder } from '../../../etcd/client/prefix.ts';

/*
 * The source's TTLs as the destination stores them, for a promotion without a data directory. A page
 * is one key: a format byte, and then a 64-bit ID and a 32-bit TTL for each lease, big-endian.
 */

/** Lease ID to TTL in seconds. */
export type Ttls = ReadonlyMap<bigint, number>;
export type TtlPages = ReadonlyMap<ByteString, Ttls>;

const FORMAT = 1;
const ROW_BYTES = 12;
const MAX_TTL = 2 ** 32 - 1;
export const PAGE_LEASES = 400;
const SMALL_PAGE_LEASES = 32;
const MAX_PAGES = 5_000;

export function ttlPrefix(checkpointKey: ByteString): ByteString {
  return `${checkpointKey}/ttls/` as ByteString;
}

/**
 * Returns the pages to write, in order; an empty one is to be deleted. An ended lease stays in its page until
 * that is written anyway, and new ones go where there is most room, so the writes grow with the
 * rate of grants and not with the number of leases.
 */
export function planPages(prefix: ByteString, stored: TtlPages, leases: Ttls): TtlPages {
  const missing = new Map([...leases].filter(([, ttl]) => ttl > 0 && ttl <= MAX_TTL));
  const writes = new Map<ByteString, Ttls>();
  const pages = new Map<ByteString, Map<bigint, number>>();
  for (const [key, rows] of stored) {
    const kept = new Map<bigint, number>();
    for (const [id, ttl] of rows) {
      if (missing.get(id) === ttl && missing.delete(id)) kept.set(id, ttl);
      else if (leases.has(id)) writes.set(key, kept);
    }
    if (kept.size === 0) writes.set(key, kept);
    pages.set(key, kept);
  }
  for (const [key, page] of placeLeases(prefix, pages, missing)) {
    writes.delete(key);
    writes.set(key, page);
  }
  return writes;
}

/**
 * Moves the `missing` leases into pages, and yields those that change. Each version of a page uses
 * quota until it is compacted, so single grants collect in a small page before they join a large one.
 */
function* placeLeases(
  prefix: ByteString,
  pages: ReadonlyMap<ByteString, Map<bigint, number>>,
  missing: Map<bigint, number>,
): Generator<readonly [ByteString, Ttls]> {
  const bySize = [...pages].toSorted(([, a], [, b]) => a.size - b.size);
  const [smallKey, small = new Map<bigint, number>()] =
    bySize.find(([, page]) => page.size <= SMALL_PAGE_LEASES) ?? [];
  const areFew = small.size + missing.size <= SMALL_PAGE_LEASES;
  const emptied = areFew || small.size === 0 ? undefined : smallKey;
  if (emptied !== undefined) for (const [id, ttl] of small) missing.set(id, ttl);
  const hasRoom = ({ size }: Ttls): boolean =>
    size <= PAGE_LEASES / 2 || size + missing.size <= PAGE_LEASES;
  for (const [key, page] of bySize) {
    const isTarget = areFew ? key === smallKey : key !== emptied && hasRoom(page);
    if (isTarget && missing.size > 0) yield [key, fill(page, missing)];
  }
  for (let number = 0; missing.size > 0 && number < MAX_PAGES; number += 1) {
    const key = `${prefix}${number}` as ByteString;
    if (!pages.has(key)) yield [key, fill(new Map(), missing)];
  }
  // This comes last, so that a crash loses none of its leases.
  if (emptied !== undefined) yield [emptied, new Map()];
}

function fill(page: Map<bigint, number>, missing: Map<bigint, number>): Ttls {
  for (const [id, ttl] of missing) {
    if (page.size >= PAGE_LEASES) break;
    page.set(id, ttl);
    missing.delete(id);
  }
  return page;
}

export function encodePage(page: Ttls): Uint8Array {
  const bytes = Buffer.alloc(1 + page.size * ROW_BYTES);
  let offset = bytes.writeUInt8(FORMAT);
  for (const [id, ttl] of page)
    offset = bytes.writeUInt32BE(ttl, bytes.writeBigInt64BE(BigInt.asIntN(64, id), offset));
  return bytes;
}

/** A page in another format counts as empty, which leaves its leases with their raised TTLs. */
export function decodePage(value: Uint8Array): Ttls {
  const page = new Map<bigint, number>();
  const rows = (value.length - 1) / ROW_BYTES;
  if (value[0] !== FORMAT || !Number.isInteger(rows) || rows > PAGE_LEASES) return page;
  const bytes = Buffer.from(value);
  for (let offset = 1; offset < bytes.length; offset += ROW_BYTES)
    page.set(bytes.readBigInt64BE(offset), bytes.readUInt32BE(offset + 8));
  return page;
}

export async function readPages(
  client: Pick<EtcdClient, 'range'>,
  checkpointKey: ByteString,
): Promise<Map<ByteString, Ttls>> {
  const { kvs } = await client.range({ ...keysUnder(ttlPrefix(checkpointKey)), limit: MAX_PAGES });
  return new Map(
    kvs.map(({ key, value }) => [
      toByteString(key ?? EMPTY_BYTES),
      decodePage(value ?? EMPTY_BYTES),
    ]),
  );
}

export async function deletePages(
  client: Pick<EtcdClient, 'deleteRange'>,
  checkpointKey: ByteString,
): Promise<void> {
  await client.deleteRange(keysUnder(ttlPrefix(checkpointKey)));
}
