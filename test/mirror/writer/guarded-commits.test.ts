import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { type ByteString, utf8ToByteString as bytes } from '../../../src/base/model/bytes.ts';
import { decodeCheckpoint, encodeCheckpoint } from '../../../src/checkpoint/checkpoint.ts';
import { INITIAL_POLICY } from '../../../src/checkpoint/policy.ts';
import type { Checkpoint } from '../../../src/checkpoint/types.ts';
import { txnLimits } from '../../../src/config/txn-limits.ts';
import {
  type CommitOptions,
  type CommitParts,
  GuardedCommits,
} from '../../../src/mirror/writer/guarded-commits.ts';
import type { KeyOp } from '../../../src/mirror/writer/planner/key-op.ts';
import { checkpointWith } from '../../checkpoint/build.ts';
import { asWriter } from '../../kit/unguarded.ts';
import { CHECKPOINT_KEY, FakeDestination, type Fate } from './fake-destination.ts';

const planAcquire = async () => ({
  foreignKeys: undefined,
  policy: INITIAL_POLICY,
  seeding: undefined,
});
const LOCAL = { clusterId: 1n, confirmed: { index: 0, term: 0 }, checkpointIndex: 0 };

function commitsOf(client: FakeDestination, writerName: string): GuardedCommits {
  return new GuardedCommits(partsOf(client, writerName), defaultOptions());
}

function partsOf(client: FakeDestination, writerName: string): CommitParts {
  return {
    client: asWriter(client),
    limits: txnLimits(128, 1_572_864),
    clusterId: 1n,
    checkpointKey: CHECKPOINT_KEY,
    writerName,
    logger: createLogger({ level: 'silent', format: 'json' }),
  };
}

function defaultOptions(): CommitOptions {
  return {
    signal: new AbortController().signal,
    onLeaseMissing: async () => {
      throw new Error('this test has no leases');
    },
    onCommitted: () => undefined,
    sleep: async () => undefined,
  };
}

function at(index: number, writer: string): Checkpoint {
  return checkpointWith({ index, term: 1, revision: index, writer });
}

const PROMOTED = {
  kind: 'promoted' as const,
  atMs: 1,
  isComplete: true,
  highestRevision: 1,
  openMs: undefined,
  bumpTo: undefined,
  leaseGrace: 0,
  areLeasesSettled: false,
};

function put(value: string): ReadonlyMap<ByteString, KeyOp> {
  return new Map([[bytes('k'), { kind: 'put', value: Buffer.from(value), lease: 0n }]]);
}

function range(from: number, to: number): number[] {
  return Array.from({ length: to - from + 1 }, (_, i) => from + i);
}

const fate = fc.constantFrom<Fate>(
  ...(['answered', 'refused', 'unanswered', 'late', 'overtaken', 'repeated'] as const),
);

describe('guarded commits', () => {
  test('are applied once and in order despite lost and delayed requests', async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(fate, { maxLength: 40 }), async fates => {
        const destination = new FakeDestination();
        destination.fates = fates;
        const commits = commitsOf(destination, 'w');
        await commits.acquire(LOCAL, planAcquire);
        for (let i = 1; i <= 8; i += 1) await commits.commit(at(i, 'w'), put(String(i)));
        expect(destination.done).toEqual(['1', '2', '3', '4', '5', '6', '7', '8']);
        expect(commits.checkpoint?.index).toBe(8);
      }),
    );
  });

  test('are applied once and in order when pipelined', async () => {
    const together = fc.array(fc.integer({ min: 1, max: 5 }), { minLength: 8, maxLength: 8 });
    await fc.assert(
      fc.asyncProperty(fc.array(fate, { maxLength: 40 }), together, async (fates, sizes) => {
        const destination = new FakeDestination();
        const commits = commitsOf(destination, 'w');
        await commits.acquire(LOCAL, planAcquire);
        destination.fates = [...fates];
        const confirmed: number[] = [];
        const confirm = (indexes: readonly number[]): void => {
          confirmed.push(...indexes);
        };
        for (const size of sizes) {
          const next = confirmed.length + 1;
          const indexes = Array.from({ length: size }, (_, i) => next + i);
          const results = await Promise.all(
            indexes.map(index => commits.commitPipelined(at(index, 'w'), put(String(index)))),
          );
          expect(commits.isRetrying).toBe(false);
          // Once one is refused, so are all later ones.
          const refused = results.indexOf('refused');
          expect(results.slice(refused < 0 ? size : refused)).not.toContain('committed');
          expect(refused).not.toBe(0);
          confirm(refused < 0 ? indexes : indexes.slice(0, refused));
          // A commit that is not pipelined continues from there, with the refused changes batched
          // again.
          const last = next + size;
          await commits.commit(at(last, 'w'), put(range(confirmed.length + 1, last).join()));
          confirm(range(confirmed.length + 1, last));
        }
        expect(destination.done.join()).toBe(confirmed.join());
        expect(confirmed).toEqual(range(1, confirmed.length));
        expect(commits.checkpoint?.index).toBe(confirmed.length);
      }),
    );
  });

  test('are refused for every writer after the promotion record', async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(fate, { maxLength: 5 }), async fates => {
        const destination = new FakeDestination();
        const commits = commitsOf(destination, 'w');
        await commits.acquire(LOCAL, planAcquire);
        await commits.commit(at(1, 'w'), put('1'));
        destination.fates = fates;
        await commits.commit({ ...at(1, 'w'), stage: PROMOTED }, new Map());
        await expect(commits.commit(at(2, 'w'), put('2'))).rejects.toMatchObject({
          code: 'DEST_PROMOTED',
        });
        const later = commitsOf(destination, 'later');
        await expect(later.acquire(LOCAL, planAcquire)).rejects.toMatchObject({
          code: 'DEST_PROMOTED',
        });
        expect(destination.done).toEqual(['1']);
      }),
    );
  });

  test('always carry the leader fence and are not sent while leadership is unknown', async () => {
    const destination = new FakeDestination();
    const requests: Uint8Array[] = [];
    const txn = destination.txn.bind(destination);
    destination.txn = async request => {
      requests.push(request);
      return await txn(request);
    };
    let unknown = 0;
    const commits = new GuardedCommits(partsOf(destination, 'w'), {
      ...defaultOptions(),
      fence: () => {
        if (unknown > 0) {
          unknown -= 1;
          throw new SyncerError('DEST_UNREACHABLE', 'nobody knows who leads');
        }
        return { key: bytes('leader'), createRevision: 77 };
      },
    });
    await commits.acquire(LOCAL, planAcquire);
    await commits.commit(at(1, 'w'), put('1'));
    unknown = 2;
    const sent = [2, 3, 4].map(i => commits.commitPipelined(at(i, 'w'), put(String(i))));
    // The last one was sent, but its predecessors had not been applied yet.
    expect(await Promise.all(sent)).toEqual(['committed', 'committed', 'refused']);
    expect(destination.done).toEqual(['1', '2', '3']);
    const fence = Buffer.from([0x1a, 6, ...Buffer.from('leader'), 0x28, 77]);
    for (const request of requests) expect(Buffer.from(request).includes(fence)).toBe(true);
  });

  test('that were pipelined have no effect after another writer has acquired the checkpoint, although the version matches', async () => {
    const destination = new FakeDestination();
    const first = commitsOf(destination, 'first');
    await first.acquire(LOCAL, planAcquire);
    destination.fates = ['held', 'held', 'held'];
    const sent = [1, 2, 3].map(index =>
      first.commitPipelined(at(index, 'first'), put(String(index))),
    );
    const ended = Promise.allSettled(sent);
    const second = commitsOf(destination, 'second');
    await second.acquire(LOCAL, planAcquire);
    destination.release();
    expect(destination.done).toEqual([]);
    for (const result of await ended) {
      expect(result).toMatchObject({ status: 'rejected', reason: { code: 'DEST_FENCED' } });
    }
    await second.commit(at(1, 'second'), put('second'));
    expect(destination.done).toEqual(['second']);
  });

  test('are fenced after another writer has acquired the checkpoint, even at the same position', async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(fate, { maxLength: 5 }), fc.boolean(), async (fates, moves) => {
        const destination = new FakeDestination();
        const first = commitsOf(destination, 'first');
        await first.acquire(LOCAL, planAcquire);
        await first.commit(at(1, 'first'), put('1'));
        const second = commitsOf(destination, 'second');
        expect(await second.acquire(LOCAL, planAcquire)).toMatchObject({ index: 1 });
        destination.fates = fates;
        await expect(first.commit(at(moves ? 2 : 1, 'first'), put('stale'))).rejects.toMatchObject({
          code: 'DEST_FENCED',
        });
        destination.fates = [];
        await second.commit(at(2, 'second'), put('2'));
        expect(destination.done).toEqual(['1', '2']);
      }),
    );
  });

  test.each([
    ['it lists the learner, so it is the source', { learnerId: 7n }, false],
    ['there is no learner to tell it from the source', {}, false],
    ['it does not list the learner, so it is a clone', { learnerId: 8n }, true],
    ['it is a proxy that lists itself without an ID', { learnerId: 8n, members: [0n] }, false],
    ['the source is gone', { isGone: true }, true],
  ])(
    "decide before the first write whether a destination with the source's cluster ID is usable: %s",
    async (_, given, isAccepted) => {
      const { members = [6n, 7n], ...known } = given as { members?: readonly bigint[] };
      const destination = new FakeDestination();
      destination.clusterId = LOCAL.clusterId;
      destination.members = members;
      const acquired = commitsOf(destination, 'w').acquire({ ...LOCAL, ...known }, planAcquire);
      if (isAccepted) await acquired;
      else await expect(acquired).rejects.toMatchObject({ code: 'SAME_CLUSTER' });
      expect(destination.version).toBe(isAccepted ? 1 : 0);
    },
  );

  test.each([
    ['earlier', 1, 0],
    ['at the same time', 2, 0],
    ['later', 3, 1],
  ])(
    'leave a checkpoint only if this direction came first: the reverse direction started %s',
    async (_, seenAt, expectedVersion) => {
      const destination = new FakeDestination();
      let checks = 0;
      const refuseReversed = async (): Promise<void> => {
        checks += 1;
        if (checks >= seenAt) throw new SyncerError('PAIR_REVERSED', 'it comes back');
      };
      const acquire = (): Promise<unknown> =>
        commitsOf(destination, 'w').acquire({ ...LOCAL, refuseReversed }, planAcquire);
      if (expectedVersion === 0)
        await expect(acquire()).rejects.toMatchObject({ code: 'PAIR_REVERSED' });
      else await acquire();
      expect(destination.version).toBe(expectedVersion);
    },
  );

  test('keep the upstream clusters in every checkpoint, and make a change due immediately', async () => {
    const destination = new FakeDestination();
    const first = commitsOf(destination, 'first');
    await first.acquire(LOCAL, planAcquire);
    expect(first.ageMs).toBeLessThan(60_000);
    first.setField('upstream', [5n, 2n ** 64n - 1n]);
    expect(first.ageMs).toBe(Number.POSITIVE_INFINITY);
    await first.commitPipelined(at(1, 'first'), put('1'));
    const second = commitsOf(destination, 'second');
    await second.acquire(LOCAL, planAcquire);
    await second.commit(at(2, 'second'), put('2'));
    const upstream = (): unknown => decodeCheckpoint(destination.checkpoint).upstream;
    expect(upstream()).toEqual([5n, 2n ** 64n - 1n]);
    second.setField('upstream', []);
    await second.commit(at(3, 'second'), put('3'));
    expect(upstream()).toBeUndefined();
  });

  test('keep the learner ID in every checkpoint until it is replaced or cleared', async () => {
    const destination = new FakeDestination();
    const first = commitsOf(destination, 'first');
    await first.acquire(LOCAL, planAcquire);
    first.setField('learnerId', 5n);
    expect(first.ageMs).toBe(Number.POSITIVE_INFINITY);
    await first.commitPipelined(at(1, 'first'), put('1'));
    const second = commitsOf(destination, 'second');
    await second.acquire(LOCAL, planAcquire);
    await second.commit(at(2, 'second'), put('2'));
    const learnerId = (): unknown => decodeCheckpoint(destination.checkpoint).learnerId;
    expect(learnerId()).toBe(5n);
    second.setField('learnerId', 5n);
    expect(second.ageMs).toBeLessThan(60_000);
    second.setField('learnerId', undefined);
    await second.commit(at(3, 'second'), put('3'));
    expect(learnerId()).toBeUndefined();
  });

  test('report an older or lost checkpoint, not fencing, when the destination is restored', async () => {
    const destination = new FakeDestination();
    const commits = commitsOf(destination, 'w');
    await commits.acquire(LOCAL, planAcquire);
    await commits.commit(at(1, 'w'), put('1'));
    const { version, checkpoint } = destination;
    await commits.commit(at(2, 'w'), put('2'));
    destination.version = version;
    destination.checkpoint = checkpoint;
    const next = (): Promise<void> => commits.commit(at(3, 'w'), put('3'));
    await expect(next()).rejects.toMatchObject({ code: 'DEST_CHECKPOINT_OLDER' });
    destination.version = 0;
    await expect(next()).rejects.toMatchObject({ code: 'DEST_CHECKPOINT_LOST' });
    expect(destination.done).toEqual(['1', '2']);
  });

  test('report fencing, not a restore, when another writer has seeded the destination again', async () => {
    const destination = new FakeDestination();
    const commits = commitsOf(destination, 'w');
    await commits.acquire(LOCAL, planAcquire);
    await commits.commit(at(1, 'w'), put('1'));
    destination.version = 1;
    destination.checkpoint = encodeCheckpoint(at(1, 'other'));
    await expect(commits.commit(at(2, 'w'), put('2'))).rejects.toMatchObject({
      code: 'DEST_FENCED',
    });
  });

  test('mention a possible restore when the checkpoint is from before this writer started', async () => {
    const destination = new FakeDestination();
    const before = commitsOf(destination, 'before');
    await before.acquire(LOCAL, planAcquire);
    await before.commit(at(1, 'before'), put('1'));
    const { version, checkpoint } = destination;
    const commits = commitsOf(destination, 'w');
    await commits.acquire(LOCAL, planAcquire);
    await commits.commit(at(2, 'w'), put('2'));
    Object.assign(destination, { version, checkpoint });
    await expect(commits.commit(at(3, 'w'), put('3'))).rejects.toMatchObject({
      code: 'DEST_FENCED',
      message: expect.stringContaining('restored to an older state'),
    });
  });

  test('are not retried after a permanent error', async () => {
    const destination = new FakeDestination();
    const commits = commitsOf(destination, 'w');
    await commits.acquire(LOCAL, planAcquire);
    let calls = 0;
    destination.txn = async () => {
      calls += 1;
      throw new SyncerError('DEST_LIMITS', 'etcdserver: request is too large');
    };
    await expect(commits.commit(at(1, 'w'), put('1'))).rejects.toMatchObject({
      code: 'DEST_TOO_LARGE',
    });
    expect(calls).toBe(1);
  });
});
