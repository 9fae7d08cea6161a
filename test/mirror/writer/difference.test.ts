import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { type ByteString, utf8ToByteString } from '../../../src/base/model/bytes.ts';
import { type FilterOptions, KeyFilter } from '../../../src/base/model/key-filter.ts';
import { targetPages } from '../../../src/etcd/paging/key-pages.ts';
import type { KeyContent, KeyPage } from '../../../src/etcd/paging/page-cursor.ts';
import type { etcdserverpb as pb } from '../../../src/etcd/wire/generated/rpc.js';
import type { KeyChange } from '../../../src/mirror/writer/planner/difference.ts';
import { difference } from '../../../src/mirror/writer/planner/difference.ts';
import { statePages } from '../../../src/mirror/writer/state-pages.ts';
import { MemoryState } from '../../apply/memory-state.ts';

type Keys = Map<ByteString, KeyContent>;

const KEYS = ['\0', 'a', 'a\0', 'a\xff', 'aa', 'b', 'b\x80', 'c', 'd', '\xff', '\xff\xff'];
const NONE = '' as ByteString;

const held = fc
  .array(
    fc.tuple(fc.constantFrom(...KEYS), fc.constantFrom('', '1', '2'), fc.constantFrom(0n, 7n, -1n)),
  )
  .map(
    entries =>
      new Map(
        entries.map(([key, value, lease]) => [
          key as ByteString,
          { value: Buffer.from(value), lease },
        ]),
      ) as Keys,
  );
/** Page sizes, repeated in a cycle. 0 gives an empty page. */
const splits = fc.array(fc.nat(3), { minLength: 1, maxLength: 4 }).filter(s => s.some(n => n > 0));

async function* paged(keys: Keys, lengths: readonly number[], after = NONE) {
  const sorted = [...keys].filter(([key]) => key > after).sort(([a], [b]) => (a < b ? -1 : 1));
  for (let at = 0, i = 0; at < sorted.length; i += 1) {
    const length = lengths[i % lengths.length] ?? 1;
    yield sorted.slice(at, at + length) as KeyPage;
    at += length;
  }
}

function apply(keys: Keys, ops: readonly KeyChange[]): void {
  for (const [key, op] of ops) {
    if (op.kind === 'put') keys.set(key, { value: op.value, lease: op.lease });
    else {
      expect(op.rangeEnd).toBe('');
      expect(keys.delete(key)).toBe(true);
    }
  }
}

/** Formats the keys as text, so that a failed assertion is readable. */
function textOf(keys: Keys): string[] {
  return [...keys]
    .map(([key, { value, lease }]) => `${JSON.stringify(key)}=${Buffer.from(value)} ${lease}`)
    .sort();
}

test('the operations produce the wanted keys for any page sizes, also when resumed at any point', async () => {
  await fc.assert(
    fc.asyncProperty(
      held,
      held,
      splits,
      splits,
      fc.subarray(KEYS),
      async (before, after, left, right, foreign) => {
        const mayDelete = (key: ByteString): boolean => !foreign.includes(key);
        const expected = new Map(after);
        for (const [key, value] of before) {
          if (!after.has(key) && !mayDelete(key)) expected.set(key, value);
        }
        const now: Keys = new Map(before);
        let compared = 0;
        let last = NONE;
        for await (const piece of difference(paged(before, left), paged(after, right), mayDelete)) {
          for (const [key, op] of piece.ops) {
            expect(key > last && key <= piece.reached).toBe(true);
            expect(op.kind === 'put' || (mayDelete(key) && !after.has(key))).toBe(true);
            last = key;
          }
          expect(piece.reached >= last).toBe(true);
          last = piece.reached;
          apply(now, piece.ops);
          compared += piece.compared;
          // Simulates a restart, after which both sides resume after the last key reached.
          const resumed: Keys = new Map(now);
          const rest = difference(
            paged(now, right, piece.reached),
            paged(after, left, piece.reached),
            mayDelete,
          );
          for await (const { ops } of rest) apply(resumed, ops);
          expect(textOf(resumed)).toEqual(textOf(expected));
        }
        expect(textOf(now)).toEqual(textOf(expected));
        expect(compared).toBe(after.size);
        for await (const { ops } of difference(paged(now, left), paged(after, right), mayDelete)) {
          expect(ops).toEqual([]);
        }
      },
    ),
    { numRuns: 500 },
  );
});

test('rejects repeated pages before deleting a wanted key', async () => {
  const twice = async function* twice(...keys: string[]): AsyncGenerator<KeyPage> {
    const page = keys.map(
      key => [key as ByteString, { value: Buffer.from('v'), lease: 0n }] as const,
    );
    yield page;
    yield page;
  };
  const ops: unknown[] = [];
  const comparing = async () => {
    for await (const piece of difference(twice('a', 'b', 'c'), twice('a', 'b'), () => true))
      ops.push(...piece.ops);
  };
  await expect(comparing()).rejects.toMatchObject({ code: 'INTERNAL' });
  expect(ops).toEqual([]);
});

function filterOf(options: Partial<FilterOptions>): KeyFilter {
  return new KeyFilter({
    prefixes: [],
    excludePrefixes: [],
    destPrefix: undefined,
    checkpointPrefix: utf8ToByteString('__etcd_syncer__/'),
    ...options,
  });
}

const bytes = (...texts: string[]): ByteString[] => texts as ByteString[];

const FILTERS: readonly (readonly [string, KeyFilter])[] = [
  ['all', filterOf({})],
  ['one prefix', filterOf({ prefixes: bytes('/b') })],
  ['several unsorted prefixes', filterOf({ prefixes: bytes('/c/', '/a/', '\xff') })],
  ['excluded', filterOf({ excludePrefixes: bytes('/b', '/a/1') })],
  ['renamed', filterOf({ prefixes: bytes('/b/'), destPrefix: bytes('/zz/')[0] })],
  ['renamed to a lower prefix', filterOf({ prefixes: bytes('/b/'), destPrefix: bytes('!')[0] })],
  ['prefix removed', filterOf({ prefixes: bytes('/b/'), destPrefix: NONE })],
  ['prefix added to all keys', filterOf({ destPrefix: bytes('x/')[0] })],
  [
    'prefix that ends in 0xff',
    filterOf({ prefixes: bytes('\xff'), destPrefix: bytes('k\xff')[0] }),
  ],
];
const NAMES = [
  '/a',
  '/a/',
  '/a/1',
  '/b',
  '/b/',
  '/b/\xff',
  '/b/x',
  '/c',
  '/c/x',
  '/d',
  '\xff',
  '\xff\xff\xff',
];
const sourceKeys = fc.subarray([
  ...NAMES,
  '!1',
  'k\xffz',
  'x/a',
  '/zz/x',
  'x',
  '__etcd_syncer__/1',
]);

function stateOf(names: readonly string[]): MemoryState {
  const state = new MemoryState();
  const lease = { kind: 'lease-grant', id: 7n, ttl: 60 } as const;
  state.advance([
    lease,
    ...names.map(name => ({
      kind: 'put' as const,
      key: name as ByteString,
      previousLease: 0n,
      record: {
        createRevision: 2,
        modRevision: 2,
        version: 1,
        // Lease 8 no longer exists.
        lease: name.length % 2 === 0 ? 7n : 8n,
        value: Buffer.from(name, 'latin1'),
      },
    })),
  ]);
  return state;
}

/** A fake server that answers Range requests from `keys` in byte order. */
function serverOf(keys: readonly ByteString[]) {
  return {
    range: async (request: {
      key?: Uint8Array | null;
      range_end?: Uint8Array | null;
      limit?: unknown;
    }) => {
      const start = Buffer.from(request.key ?? []);
      const end = Buffer.from(request.range_end ?? []);
      const isOpen = end.length === 1 && end[0] === 0;
      const found = [...keys]
        .sort()
        .map(key => Buffer.from(key, 'latin1'))
        .filter(key => Buffer.compare(key, start) >= 0 && (isOpen || Buffer.compare(key, end) < 0));
      const kvs = found
        .slice(0, Number(request.limit))
        .map(key => ({ key, value: Buffer.from('v') }));
      return { kvs, more: found.length > kvs.length } as never;
    },
  };
}

test.each(FILTERS)('pages through the state and the destination: %s', async (_, filter) => {
  await fc.assert(
    fc.asyncProperty(sourceKeys, fc.constantFrom(NONE, ...NAMES), async (names, afterName) => {
      const after = afterName === NONE ? NONE : (filter.map(afterName as ByteString) ?? NONE);
      const expected = names
        .map(name => filter.map(name as ByteString))
        .filter(key => key !== undefined)
        .filter(key => key > after)
        .sort();
      const wanted: KeyPage[number][] = [];
      for await (const page of statePages(stateOf(names), filter, after)) wanted.push(...page);
      expect(wanted.map(([key]) => key)).toEqual(expected);
      for (const [, { value, lease }] of wanted)
        expect(lease).toBe(value.length % 2 === 0 ? 7n : 0n);

      const atDestination = [...new Set([...expected, ...(names as ByteString[])])];
      const targets = atDestination.filter(key => filter.isTarget(key) && key > after).sort();
      const found: ByteString[] = [];
      const pages = targetPages({
        client: serverOf(atDestination),
        filter,
        after,
        keysOnly: false,
        retry: (_, attempt) => attempt(),
      });
      for await (const page of pages) found.push(...page.map(([key]) => key));
      expect(found).toEqual(targets);
      // Every replicated key is found under its destination name.
      for (const key of expected) expect(found).toContain(key);
    }),
    { numRuns: 200 },
  );
});

test('limits the page size and loses no keys between pages', async () => {
  const names = Array.from({ length: 5_003 }, (_, i) => `/b/${String(i).padStart(5, '0')}`);
  const filter = filterOf({ prefixes: bytes('/b/'), destPrefix: bytes('z/')[0] });
  const wanted = names.map(name => name.replace('/b/', 'z/'));
  const lengths: number[] = [];
  const found: string[] = [];
  for await (const page of statePages(stateOf(names), filter, NONE)) {
    lengths.push(page.length);
    found.push(...page.map(([key]) => key));
  }
  expect(found).toEqual(wanted);
  expect(Math.max(...lengths)).toBeLessThanOrEqual(2_000);
  const atDestination: string[] = [];
  const pages = targetPages({
    client: serverOf(wanted as ByteString[]),
    filter,
    after: NONE,
    keysOnly: false,
    retry: (_, attempt) => attempt(),
  });
  for await (const page of pages) atDestination.push(...page.map(([key]) => key));
  expect(atDestination).toEqual(wanted);
});

test('shrinks the pages when large values follow small ones and a request times out', async () => {
  const names = Array.from({ length: 4_000 }, (_, i) => `k${i + 1_000}` as ByteString);
  const server = serverOf(names);
  const client = {
    range: async (request: Parameters<typeof server.range>[0]): Promise<pb.RangeResponse> => {
      const answer: pb.RangeResponse = await server.range(request);
      const large = (answer.kvs ?? []).filter(({ key }) => String(key) >= 'k4');
      for (const kv of large) kv.value = Buffer.alloc(20_000);
      if (large.length > 100) throw new SyncerError('DEST_UNREACHABLE', 'no answer in time');
      return answer;
    },
  };
  const retry = async <T>(_: string, attempt: () => Promise<T>, left = 10): Promise<T> =>
    await attempt().catch(error =>
      left === 0 ? Promise.reject(error) : retry(_, attempt, left - 1),
    );
  const found: ByteString[] = [];
  const pages = targetPages({ client, filter: filterOf({}), after: NONE, keysOnly: false, retry });
  for await (const page of pages) found.push(...page.map(([key]) => key));
  expect(found).toEqual(names);
});
