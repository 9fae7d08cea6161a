import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { SyncerError } from '../../../../src/base/errors/errors.ts';
import { createLogger } from '../../../../src/base/logger.ts';
import { type ByteString, utf8ToByteString as bytes } from '../../../../src/base/model/bytes.ts';
import { INITIAL_POLICY } from '../../../../src/checkpoint/policy.ts';
import { txnLimits } from '../../../../src/config/txn-limits.ts';
import { GuardedCommits } from '../../../../src/mirror/writer/guarded-commits.ts';
import type { KeyOp } from '../../../../src/mirror/writer/planner/key-op.ts';
import { PipelinedBatches } from '../../../../src/mirror/writer/seeding/pipelined-batches.ts';
import { checkpointWith } from '../../../checkpoint/build.ts';
import { asWriter } from '../../../kit/unguarded.ts';
import { CHECKPOINT_KEY, FakeDestination, type Fate } from '../fake-destination.ts';

const planAcquire = async () => ({
  foreignKeys: undefined,
  policy: INITIAL_POLICY,
  seeding: undefined,
});
const LOCAL = { clusterId: 1n, confirmed: { index: 0, term: 0 }, checkpointIndex: 0 };
/**
 * The same for every batch, as when snapshot rows are streamed. Only the version of the checkpoint
 * key tells the batches apart.
 */
const CHECKPOINT = checkpointWith({ index: 0, term: 0, revision: 1 });

const signal = new AbortController().signal;
const fate = fc.constantFrom<Fate>(
  ...(['answered', 'refused', 'unanswered', 'late', 'overtaken', 'repeated'] as const),
);

function put(value: string): ReadonlyMap<ByteString, KeyOp> {
  return new Map([[bytes('k'), { kind: 'put', value: Buffer.from(value), lease: 0n }]]);
}

async function acquired(client: FakeDestination): Promise<GuardedCommits> {
  const parts = {
    client: asWriter(client),
    limits: txnLimits(128, 1_572_864),
    clusterId: 1n,
    checkpointKey: CHECKPOINT_KEY,
    writerName: 'w',
    logger: createLogger({ level: 'silent', format: 'json' }),
  };
  const commits = new GuardedCommits(parts, {
    signal,
    onLeaseMissing: () => Promise.reject(new Error('this test has no leases')),
    onCommitted: () => undefined,
    sleep: async () => undefined,
  });
  await commits.acquire(LOCAL, planAcquire);
  return commits;
}

describe('pipelined batches', () => {
  test('are applied once and in order despite lost, delayed and reordered requests', async () => {
    const input = [fc.array(fate, { maxLength: 30 }), fc.array(fc.boolean())] as const;
    await fc.assert(
      fc.asyncProperty(...input, async (fates, settleAfter) => {
        const destination = new FakeDestination();
        const commits = await acquired(destination);
        destination.fates = fates;
        const ahead = new PipelinedBatches(commits, signal);
        const values = Array.from({ length: 12 }, (_, i) => String(i));
        for (const [i, value] of values.entries()) {
          await ahead.send({ checkpoint: CHECKPOINT, ops: put(value) });
          if (settleAfter[i] === true) {
            await ahead.drain();
            expect(destination.done).toEqual(values.slice(0, i + 1));
          }
        }
        await ahead.drain();
        expect(destination.done).toEqual(values);
        expect(commits.inFlight).toBe(0);
      }),
      { numRuns: 40 },
    );
  });

  test('are in flight concurrently', async () => {
    const destination = new FakeDestination();
    const commits = await acquired(destination);
    const ahead = new PipelinedBatches(commits, signal);
    let maxInFlight = 0;
    for (let i = 0; i < 20; i += 1) {
      await ahead.send({ checkpoint: CHECKPOINT, ops: put(String(i)) });
      maxInFlight = Math.max(maxInFlight, commits.inFlight);
      // The first is sent alone to measure the response time. The later ones are answered slowly.
      destination.fates = i === 0 ? [] : ['overtaken'];
      if (i === 0) await ahead.drain();
    }
    await ahead.drain();
    expect(maxInFlight).toBeGreaterThan(1);
  });

  test('fail all later send and settle calls after a permanent error', async () => {
    const destination = new FakeDestination();
    const commits = await acquired(destination);
    const ahead = new PipelinedBatches(commits, signal);
    destination.txn = () => Promise.reject(new SyncerError('DEST_UNAUTHORISED', 'no right'));
    await ahead.send({ checkpoint: CHECKPOINT, ops: put('1') });
    const refused = { code: 'DEST_UNAUTHORISED' };
    await expect(ahead.drain()).rejects.toMatchObject(refused);
    const next = ahead.send({ checkpoint: CHECKPOINT, ops: put('2') });
    await expect(next).rejects.toMatchObject(refused);
  });
});
