import { expect, test } from 'vitest';
import type { ByteString } from '../../../../src/base/model/bytes.ts';
import {
  decodePage,
  encodePage,
  PAGE_LEASES,
  planPages,
  type Ttls,
} from '../../../../src/mirror/writer/leases/ttl-pages.ts';

/** Returns the number of writes. */
function update(stored: Map<ByteString, Ttls>, leases: Ttls): number {
  const writes = planPages('p/' as ByteString, stored, leases);
  for (const [key, page] of writes) {
    if (page.size === 0) stored.delete(key);
    else stored.set(key, decodePage(encodePage(page)));
  }
  const rows = [...stored.values()].flatMap(page => [...page]).filter(([id]) => leases.has(id));
  expect(rows.length).toBe(leases.size);
  expect(rows.filter(([id, ttl]) => leases.get(id) !== ttl)).toEqual([]);
  return writes.size;
}

test('leases that come and go in all pages cost one write, and the pages stay few', () => {
  const ids = Array.from({ length: 10 * PAGE_LEASES }, (_, n) => BigInt(n + 1));
  const leases = (): Ttls => new Map(ids.map(id => [id, 10]));
  const stored = new Map<ByteString, Ttls>();
  expect(update(stored, leases())).toBe(10);
  expect(update(stored, leases())).toBe(0);
  for (let n = 1; n <= 5_000; n += 1) {
    ids[(n * 997) % ids.length] = BigInt(-n);
    if (n % 100 === 0) expect(update(stored, leases())).toBe(1);
  }
  expect(stored.size).toBeLessThan(20);
  update(stored, new Map());
  expect(stored.size).toBe(0);
});

test('a lease that is granted again with another TTL keeps one row', () => {
  const stored = new Map<ByteString, Ttls>();
  update(stored, new Map([[1n, 5]]));
  expect(update(stored, new Map([[1n, 50]]))).toBe(1);
});

test('reads format 1, and no lease from anything else', () => {
  const read = (hex: string) => [...decodePage(Buffer.from(hex, 'hex'))];
  expect(read('0170000000000000010000001e')).toEqual([[0x7000_0000_0000_0001n, 30]]);
  for (const hex of ['', '0170', '0270000000000000010000001e']) expect(read(hex)).toEqual([]);
});

test('single grants write little, and no write drops a stored lease', () => {
  const grants = 600;
  const leases = new Map<bigint, number>();
  const stored = new Map<ByteString, ReadonlyMap<bigint, number>>();
  let bytes = 0;
  for (let id = 1n; id <= grants; id += 1n) {
    for (const [key, page] of planPages('p/' as ByteString, stored, leases.set(id, 10))) {
      bytes += encodePage(page).length;
      if (page.size === 0) stored.delete(key);
      else stored.set(key, page);
      expect(new Set([...stored.values()].flatMap(each => [...each.keys()])).size).toBe(
        leases.size,
      );
    }
  }
  expect(bytes / grants).toBeLessThan(300);
  expect(stored.size).toBe(3);
});
