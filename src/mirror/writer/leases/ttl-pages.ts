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
const MAX_PAGES = 5_000;

export function ttlPrefix(checkpointKey: ByteString): ByteString {
  return `${checkpointKey}/ttls/` as ByteString;
}

/**
 * Returns the pages to write; an empty one is to be deleted. An ended lease stays in its page until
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
  const fill = (key: ByteString, page: Map<bigint, number>): void => {
    for (const [id, ttl] of missing) {
      if (page.size >= PAGE_LEASES) return;
      writes.set(key, page.set(id, ttl));
      missing.delete(id);
    }
  };
  for (const [key, page] of [...pages].toSorted(([, a], [, b]) => a.size - b.size))
    if (page.size <= PAGE_LEASES / 2 || page.size + missing.size <= PAGE_LEASES) fill(key, page);
  for (let number = 0; missing.size > 0 && number < MAX_PAGES; number += 1) {
    const key = `${prefix}${number}` as ByteString;
    if (!pages.has(key)) fill(key, new Map());
  }
  return writes;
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
