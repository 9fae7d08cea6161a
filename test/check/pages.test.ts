// @module-tag ci

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { SyncerError } from '../../src/base/errors/errors.ts';
import { createLogger } from '../../src/base/logger.ts';
import { type ByteString, prefixEnd } from '../../src/base/model/bytes.ts';
import { type PagesOptions, pagesAt } from '../../src/check/pages.ts';
import { RetryBudget } from '../../src/check/retry-budget.ts';
import type { RangeRequest } from '../../src/etcd/client/etcd-client.ts';
import { toLong } from '../../src/etcd/client/int64.ts';
import { Pace } from '../../src/etcd/paging/pace.ts';
import type { etcdserverpb as pb } from '../../src/etcd/wire/generated/rpc.js';

const logger = createLogger({ level: 'error', format: 'json' });
const END = 'behind all';

/** A fake server that, like etcd, visits every key in a range to count them. */
class CountingServer {
  readonly #keys: readonly string[];
  readonly #header = { member_id: toLong(1n) };
  requests = 0;
  visited = 0;

  constructor(keys: readonly string[]) {
    this.#keys = keys.toSorted();
  }

  async memberList(): Promise<pb.MemberListResponse> {
    return { members: [{ ID: toLong(1n) }] } as unknown as pb.MemberListResponse;
  }

  async status(): Promise<pb.StatusResponse> {
    return { header: this.#header, version: '3.6.14' } as unknown as pb.StatusResponse;
  }

  async range({ key, range_end, limit }: RangeRequest): Promise<pb.RangeResponse> {
    const start = text(key);
    const end = text(range_end) === '\0' ? undefined : text(range_end);
    const from = this.#lowerBound(start);
    const to = end === undefined ? this.#keys.length : this.#lowerBound(end);
    const found = this.#keys.slice(from, Math.min(to, from + Number(limit)));
    this.requests += 1;
    this.visited += Math.max(0, to - from);
    return {
      header: this.#header,
      kvs: found.map(name => ({ key: Buffer.from(name, 'latin1'), value: Buffer.alloc(1) })),
      more: found.length < to - from,
      count: Math.max(0, to - from),
    } as unknown as pb.RangeResponse;
  }

  /** Returns the index of the first key that is not less than `key`. */
  #lowerBound(key: string): number {
    let [low, high] = [0, this.#keys.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#keys[middle] ?? END) < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function text(bytes: Uint8Array | null | undefined): string {
  return Buffer.from(bytes ?? []).toString('latin1');
}

async function read(
  server: PagesOptions['client'],
  prefixes: readonly string[],
  keysOnly = true,
): Promise<string[]> {
  const retryBudget = new RetryBudget(logger, new AbortController().signal, 1_000);
  const pace = new Pace({
    perSecond: 0,
    share: 1,
    isBehind: async () => false,
    now: () => 0,
    sleep: async () => undefined,
  });
  const pages = pagesAt({
    client: server,
    prefixes: prefixes as readonly ByteString[],
    after: '' as ByteString,
    revision: 1,
    keysOnly,
    map: key => key,
    pace,
    retryBudget,
  });
  const keys: string[] = [];
  for await (const page of pages) keys.push(...page.map(([key]) => key));
  return keys;
}

const shapes: readonly (readonly [string, (number: number) => string])[] = [
  ['numbered', number => `bulk/${String(number).padStart(8, '0')}`],
  ['hex', number => `/registry/pods/${((number * 2_654_435_761) >>> 0).toString(16)}`],
  [
    'nested paths',
    number => `/registry/kind-${number % 37}/namespace-${number % 11}/name-${number}`,
  ],
  [
    'arbitrary bytes',
    number => String.fromCharCode(number % 251, (number >> 3) % 256, (number >> 9) % 256),
  ],
];

test.each(shapes)(
  'paging costs the server time linear in the number of keys: %s',
  async (_, name) => {
    const keys = [...new Set(Array.from({ length: 200_000 }, (__, number) => name(number)))];
    const server = new CountingServer(keys);
    expect(await read(server, [''])).toEqual(keys.toSorted());
    // A hundred pages that each counted all remaining keys would visit fifty times the number of
    // keys.
    expect(server.visited).toBeLessThan(12 * keys.length);
    expect(server.requests).toBeLessThan(1_000);
  },
);

test('reads every key under any prefix exactly once', async () => {
  const key = fc.array(fc.constantFrom(0, 1, 47, 97, 98, 254, 255), { minLength: 1, maxLength: 6 });
  const bytes = key.map(codes => String.fromCharCode(...codes));
  const prefix = fc.constantFrom('', 'a', 'ab', '\u00ff', 'a\u00ff');
  await fc.assert(
    fc.asyncProperty(fc.uniqueArray(bytes, { maxLength: 300 }), prefix, async (keys, under) => {
      const end = prefixEnd(under as ByteString);
      const wanted = keys.filter(
        name => name >= (under || '\0') && (end === undefined || name < end),
      );
      expect(await read(new CountingServer(keys), [under])).toEqual(wanted.toSorted());
    }),
  );
});

test.each([
  ['runs 3.6', async () => ({ version: '3.6.14', by: 1n }), [true, true, true]],
  ['runs 3.7', async () => ({ version: '3.7.1', by: 1n }), [true, false, false, false]],
  ['runs a later version', async () => ({ version: '4.0.0', by: 1n }), [true, false, false, false]],
  [
    'is not the one that reported the version',
    async () => ({ version: '3.6.14', by: 2n }),
    [true, false, false, false],
  ],
  [
    'does not report its version',
    () => Promise.reject(new SyncerError('SOURCE_PERMISSION', 'permission denied')),
    [true, false, false, false],
  ],
])(
  'uses keys_only only where the response still includes leases: the member %s',
  async (_, reportVersion, expected) => {
    const keys = Array.from({ length: 300 }, (__, number) => `key-${1_000 + number}`);
    const server = new CountingServer(keys);
    const keysOnly: (boolean | null | undefined)[] = [];
    const client: PagesOptions['client'] = {
      range: request => {
        keysOnly.push(request.keys_only);
        return server.range(request);
      },
      memberList: () => server.memberList(),
      status: async () => {
        const { version, by } = await reportVersion();
        return { header: { member_id: toLong(by) }, version } as unknown as pb.StatusResponse;
      },
    };
    expect(await read(client, [''])).toEqual(keys);
    expect(keysOnly).toEqual(expected);
  },
);

test.each([
  ['a member', 1n, 1_000_000],
  ['grpc-proxy, which caches them in memory', 0n, 64 * 1024],
])('limits the size of pages from %s', async (_, id, maxBytes) => {
  const server = new CountingServer(Array.from({ length: 900 }, (__, i) => `key-${1_000 + i}`));
  const value = Buffer.alloc(10_000);
  const sizes: number[] = [];
  const client: PagesOptions['client'] = {
    range: async request => {
      const answer = await server.range(request);
      sizes.push((answer.kvs?.length ?? 0) * value.length);
      return { ...answer, kvs: answer.kvs?.map(kv => ({ ...kv, value })) } as pb.RangeResponse;
    },
    status: () => server.status(),
    memberList: async () => ({ members: [{ ID: toLong(id) }] }) as unknown as pb.MemberListResponse,
  };
  expect(await read(client, [''], false)).toHaveLength(900);
  // The first page is requested before the size of the values is known.
  const largest = Math.max(...sizes.slice(1));
  expect(largest).toBeLessThanOrEqual(maxBytes * 1.05);
  expect(largest).toBeGreaterThan(maxBytes / 2);
});
