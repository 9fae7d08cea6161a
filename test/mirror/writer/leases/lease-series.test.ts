import { expect, test } from 'vitest';
import {
  isInSeries,
  MAX_SERIES,
  recordSeries,
} from '../../../../src/mirror/writer/leases/lease-series.ts';

const SESSION = 0x0100_00a3_52c1_0000n;

function record() {
  const leases = {
    ids: new Set<bigint>(),
    onTracked: undefined as undefined | ((id: bigint) => void),
  };
  const stored: (readonly bigint[])[] = [];
  recordSeries(leases, [], series => stored.push(series));
  const track = (id: bigint): void => {
    leases.onTracked?.(id);
    leases.ids.add(id);
  };
  return { leases, stored, track };
}

test("one entry covers a server's sessions, and neither etcd's leases nor small IDs", () => {
  const { stored, track } = record();
  for (const id of [SESSION, SESSION + 1n, SESSION + 70_000n, 7n]) track(id);
  expect(stored).toHaveLength(1);
  const ids = [SESSION + 9n, 0x694d_9b2f_61c0_3a04n, SESSION + (1n << 56n), 7n, 0n];
  expect(ids.map(id => isInSeries(id, stored[0]))).toEqual([true, false, false, false, false]);
});

test('a full list keeps the series that still have leases', () => {
  const { leases, stored, track } = record();
  const nth = (n: number): bigint => SESSION + (BigInt(n) << 24n);
  for (let n = 0; n < MAX_SERIES; n += 1) track(nth(n));
  leases.ids.delete(nth(3));
  track(nth(MAX_SERIES));
  const found = [0, 3, MAX_SERIES].map(n => isInSeries(nth(n), stored.at(-1)));
  expect(found).toEqual([true, false, true]);
  expect(stored.at(-1)).toHaveLength(MAX_SERIES);
});
