import { describe, expect, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { createLogger } from '../../../src/base/logger.ts';
import {
  type ByteString,
  utf8ToByteString as bytes,
  EMPTY_BYTES,
} from '../../../src/base/model/bytes.ts';
import { KeyFilter } from '../../../src/base/model/key-filter.ts';
import { AlignedPairs } from '../../../src/check/pair.ts';
import { RetryBudget } from '../../../src/check/retry-budget.ts';
import { encodeCheckpoint } from '../../../src/checkpoint/checkpoint.ts';
import type { RangeRequest } from '../../../src/etcd/client/etcd-client.ts';
import { toLong } from '../../../src/etcd/client/int64.ts';
import { etcdserverpb as pb } from '../../../src/etcd/wire/generated/rpc.js';
import { SnapshotPairs, SnapshotSource } from '../../../src/mirror/check/snapshot-check.ts';
import { MemoryState } from '../../apply/memory-state.ts';
import { type CheckpointFields, checkpointWith, seedingAt } from '../../checkpoint/build.ts';

const KEY = bytes('__etcd_syncer__/a');
const logger = createLogger({ level: 'error', format: 'json' });
const retryBudget = new RetryBudget(logger, new AbortController().signal, 0);

const promoted = {
  kind: 'promoted' as const,
  atMs: 1,
  isComplete: true,
  highestRevision: 6_000,
  openMs: undefined,
  bumpTo: undefined,
  leaseGrace: 0,
  areLeasesSettled: false,
};

type Writes = readonly (readonly [destinationRevision: number, checkpoint: CheckpointFields])[];

/** A destination that holds only its checkpoint, with history from `compacted` on. */
class Destination {
  now: number;
  readonly #writes: Writes;
  readonly #compacted: number;
  reads = 0;

  constructor(writes: Writes, now: number, compacted = 0) {
    this.#writes = writes;
    this.now = now;
    this.#compacted = compacted;
  }

  async range(request: RangeRequest): Promise<pb.RangeResponse> {
    this.reads += 1;
    const requested = request.revision ?? 0;
    const at = requested === 0 ? this.now : requested;
    if (at < this.#compacted) {
      const etcd = 'etcdserver: mvcc: required revision has been compacted';
      throw new SyncerError('DEST_REFUSED', etcd, { etcd });
    }
    const write = this.#writes.findLast(([revision]) => revision <= at);
    const header = { revision: toLong(BigInt(this.now)) };
    if (write === undefined) return new pb.RangeResponse({ header });
    const [revision, part] = write;
    const checkpoint = checkpointWith({
      clusterId: 10n,
      index: 100 + revision,
      term: 2,
      revision: 0,
      ...part,
    });
    const kv = {
      key: Buffer.from(KEY),
      value: encodeCheckpoint(checkpoint),
      mod_revision: toLong(BigInt(revision)),
    };
    return new pb.RangeResponse({ header, kvs: [kv] });
  }
}

function pairsOf(destination: Destination, waitMs = 0): AlignedPairs {
  return new AlignedPairs({
    destination,
    checkpointKey: KEY,
    waitMs,
    retryBudget,
    confirmedIndex: async () => 50,
  });
}

describe('aligned pairs', () => {
  test("uses the destination revision of the response, not the checkpoint's", async () => {
    const pairs = pairsOf(new Destination([[7, { revision: 4 }]], 9));
    expect(await pairs.take()).toEqual({ index: 107, sourceRevision: 4, destinationRevision: 9 });
  });

  test.each([
    ['none', [], 0, 'CHECK_NO_CHECKPOINT', 'has no key'],
    ['a partly written entry', [[2, { revision: 4, partsDone: 1 }]], 0, 'CHECK_NO_PAIR', 'partly'],
    [
      'seeding',
      [
        [
          2,
          {
            revision: 4,
            stage: seedingAt({ index: 9, term: 1, reached: '' as ByteString, base: 'state' }),
          },
        ],
      ],
      0,
      'CHECK_NO_PAIR',
      'snapshot',
    ],
    [
      'compacted at the source',
      [[2, { revision: 4 }]],
      4,
      'CHECK_NO_PAIR',
      "has compacted the checkpoint's revision, 4",
    ],
  ] as const)('explains why there is no pair: %s', async (_, writes, beyond, code, text) => {
    const taken = pairsOf(new Destination(writes as Writes, 9)).take(beyond);
    await expect(taken).rejects.toMatchObject({ code, message: expect.stringContaining(text) });
  });

  test('fails immediately after a promotion', async () => {
    const pairs = pairsOf(new Destination([[7, { revision: 4, stage: promoted }]], 9), 60_000);
    const message = expect.stringMatching(/promoted.*--snapshot/);
    await expect(pairs.take()).rejects.toMatchObject({ code: 'CHECK_NO_PAIR', message });
  });

  test('takes progress from the checkpoint or from the running instance', async () => {
    const pairs = pairsOf(new Destination([[7, { revision: 4, index: 40 }]], 9));
    expect([await pairs.reaches(40), await pairs.reaches(50), await pairs.reaches(51)]).toEqual([
      true,
      true,
      false,
    ]);
  });
});

describe('replication', () => {
  // The running instance has confirmed entry 50.
  const pairs = pairsOf(new Destination([[7, { revision: 4, index: 40 }]], 9));
  test.each([
    [
      'is stalled if it does not move while the source has new writes',
      40,
      { index: 51, revision: 5 },
      false,
    ],
    ['is live if it lags but makes progress', 39, { index: 900, revision: 800 }, true],
    ['is live if later entries changed no key', 40, { index: 60, revision: 4 }, true],
    [
      'is live if it has confirmed entries that the filter skips',
      40,
      { index: 50, revision: 9 },
      true,
    ],
  ])('%s', async (_, from, progress, isAdvancing) => {
    expect(await pairs.isAdvancing(from, progress)).toBe(isAdvancing);
  });
});

describe('pairs for a snapshot', () => {
  // The checkpoint is written at every third destination revision and records a source revision
  // twice as high.
  const writes: Writes = Array.from({ length: 1_000 }, (_, i) => [
    3 * (i + 1),
    { revision: 6 * (i + 1) },
  ]);
  const take = (destination: Destination, sourceRevision: number) =>
    new SnapshotPairs({ destination, checkpointKey: KEY, sourceRevision, retryBudget }).take();

  test.each([
    [6_000, 6_000, 3_005],
    [9_999, 6_000, 3_005],
    [5_999, 5_994, 2_999],
    [600, 600, 302],
    [605, 600, 302],
    [6, 6, 5],
  ])(
    'matches a snapshot at %i to source revision %i and destination revision %i',
    async (snapshot, source, until) => {
      const destination = new Destination(writes, 3_005);
      expect(await take(destination, snapshot)).toMatchObject({
        sourceRevision: source,
        destinationRevision: until,
      });
      expect(destination.reads).toBeLessThan(20);
    },
  );

  test('falls back to the last consistent position before a partly written entry or snapshot', async () => {
    const seeding = { index: 900, term: 1, reached: '' as ByteString, base: 'state' } as const;
    const crossed = (incomplete: CheckpointFields): Writes => [
      ...writes.slice(0, 100),
      ...Array.from(
        { length: 50 },
        (_, i) => [301 + i, { revision: 600, index: 400, ...incomplete }] as const,
      ),
      [400, { revision: 5_000 }],
    ];
    for (const incomplete of [{ stage: seedingAt(seeding) }, { partsDone: 1 }]) {
      const taken = await take(new Destination(crossed(incomplete), 405), 700);
      expect(taken).toEqual({ index: 400, sourceRevision: 600, destinationRevision: 300 });
    }
    const first = new Destination([[7, { revision: 1, index: 0, stage: seedingAt(seeding) }]], 9);
    await expect(take(first, 5)).rejects.toMatchObject({ code: 'CHECK_NO_PAIR' });
  });

  test('after a promotion, uses the position before the first write of the promotion record', async () => {
    const index = 3_100;
    const marked: Writes = [
      ...writes,
      [3_002, { revision: 6_000, index, stage: promoted }],
      [3_050, { revision: 6_000, index, stage: { ...promoted, openMs: 2 } }],
      [3_090, { revision: 6_000, index, stage: { ...promoted, areLeasesSettled: true } }],
    ];
    for (const snapshot of [6_000, 9_999]) {
      const taken = await take(new Destination(marked, 4_000), snapshot);
      expect(taken).toMatchObject({ sourceRevision: 6_000, destinationRevision: 3_001 });
    }
    expect(await take(new Destination(marked, 4_000), 600)).toMatchObject({
      destinationRevision: 302,
    });
    const message = expect.stringMatching(/promoted.*no earlier consistent state/);
    const compacted = new Destination(marked, 4_000, 3_002);
    await expect(take(compacted, 6_000)).rejects.toMatchObject({ code: 'CHECK_NO_PAIR', message });
  });

  test('fails before the first checkpoint and where history is compacted', async () => {
    const lacking = { code: 'CHECK_NO_PAIR', message: expect.stringContaining('compacted') };
    await expect(take(new Destination(writes, 3_005), 5)).rejects.toMatchObject(lacking);
    await expect(take(new Destination(writes, 3_005, 303), 605)).rejects.toMatchObject(lacking);
    expect((await take(new Destination(writes, 3_005, 302), 605)).destinationRevision).toBe(302);
    await expect(take(new Destination([], 9), 5)).rejects.toMatchObject({
      code: 'CHECK_NO_CHECKPOINT',
    });
  });
});

test('treats keys that were changed or deleted after the pair as unknown', () => {
  const state = new MemoryState();
  const put = (name: string, modRevision: number): void => {
    const record = { createRevision: 1, modRevision, version: 1, lease: 0n, value: EMPTY_BYTES };
    state.advance([{ kind: 'put', key: bytes(name), record, previousLease: 0n }]);
  };
  put('/a/old', 10);
  put('/a/new', 11);
  state.advance([{ kind: 'revision', revision: 12 }]);
  const deleted = new Map([
    [bytes('/a/long-gone'), 9],
    [bytes('/a/gone'), 12],
  ]);
  const filter = new KeyFilter({
    prefixes: [bytes('/a/')],
    excludePrefixes: [],
    destPrefix: bytes('/z/'),
    checkpointPrefix: bytes('__etcd_syncer__/'),
  });
  const known = (sourceRevision: number, deletionsAfter = 0) => {
    const contents = { state, deletedAt: (key: ByteString) => deleted.get(key), deletionsAfter };
    const source = new SnapshotSource(contents, filter, [bytes('/a/')]);
    return ['old', 'new', 'long-gone', 'gone', 'never'].filter(name =>
      source.isKnown(bytes(`/z/${name}`), { index: 0, sourceRevision, destinationRevision: 0 }),
    );
  };
  expect(known(12)).toEqual(['old', 'new', 'long-gone', 'gone', 'never']);
  expect(known(10)).toEqual(['old', 'long-gone', 'never']);
  expect(known(10, 11)).toEqual(['old', 'long-gone']);
  state.advance([{ kind: 'compact', revision: 11 }]);
  expect(known(10)).toEqual(['old', 'long-gone']);
});
