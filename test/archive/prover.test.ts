// @module-tag ci
// @module-tag data-safety

import { existsSync, writeFileSync } from 'node:fs';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import type { Outcome } from '../../src/archive/proof/compare.ts';
import { Prover, type ProverOptions } from '../../src/archive/proof/prover.ts';
import { isBaseWanted, isProofDue, recordedAgeMs } from '../../src/archive/proof/schedule.ts';
import { createLogger } from '../../src/base/logger.ts';
import { required } from '../../src/base/util/required.ts';
import { sliceName } from '../../src/history/archive/format/names.ts';
import { MemoryStore } from '../history/archive/memory-store.ts';
import { Host, keysIn, runFor, runUntil } from '../history/archive/shipping.ts';
import { useFakeClock } from '../kit/clock.ts';

vi.setConfig({ testTimeout: 60_000 });

/** The shortest period between proofs. */
const RETENTION_MS = 60_000;

let store: MemoryStore;
/** What the comparison with the primary answers. */
let outcome: Outcome;
let comparisons: number;

beforeEach(() => {
  useFakeClock();
  [store, outcome, comparisons] = [new MemoryStore(), 'equal', 0];
});

function startProver(host: Host, options: Partial<ProverOptions> = {}) {
  const prover = new Prover({
    store,
    shipper: host.shipper,
    compare: async () => {
      comparisons += 1;
      return { result: outcome, reason: outcome };
    },
    requestFile: host.recording.dataDir.proofRequest,
    expiry: { cutoffMs: retentionMs => Date.now() - retentionMs },
    retentionMs: RETENTION_MS,
    intervalMs: 5_000,
    logger: createLogger({ level: 'error', format: 'json' }),
    errors: { report: error => void host.errors.push(error) },
    ...options,
  });
  const stopped = new AbortController();
  void prover.run(stopped.signal);
  const stop = () => stopped.abort();
  onTestFinished(stop);
  return { prover, stop };
}

async function proven(options: Partial<ProverOptions> = {}) {
  const host = (await Host.create(store, 3)).start();
  const started = startProver(host, options);
  await runUntil(() => host.status.proven_at);
  return { host, ...started };
}

async function writeSlices(host: Host, count: number): Promise<void> {
  for (let i = 0; i < count; i += 1) {
    await host.write(1);
    await host.shipped();
  }
}

const storedBases = () => [...store.objects.keys()].filter(name => name.startsWith('bases/'));
const hasDeleted = () => store.requests.some(request => /^delete (slices|bases)/.test(request));

test('the first proof stores no base, and a restart waits for the period', async () => {
  const { host, stop } = await proven({ retentionMs: 0 });
  expect(storedBases()).toHaveLength(1);
  stop();
  await host.stop();
  startProver(host.start(), { retentionMs: 0 });
  await runFor(20_000);
  expect(comparisons).toBe(1);

  const catalog = required(host.shipper.catalog, 'the catalog');
  const provenMs = Date.parse(host.status.proven_at ?? '');
  expect(recordedAgeMs(catalog, provenMs + 7)).toBe(7);
  expect(recordedAgeMs(catalog, provenMs - 1)).toBe(Number.POSITIVE_INFINITY);
});

test('later proofs store bases, and retention keeps every moment within it', async () => {
  const { host } = await proven();
  const moments: [number, number][] = [];
  while (!hasDeleted()) {
    await writeSlices(host, 1);
    await runFor(10_000);
    moments.push([Date.now() - 5_000, host.recording.log.lastIndex]);
  }
  await writeSlices(host, 1);
  expect(store.objects.has(sliceName(1))).toBe(false);
  const kept = moments.filter(([timeMs]) => timeMs >= Date.now() - RETENTION_MS);
  expect(kept.length).toBeGreaterThan(2);
  for (const [at, keys] of kept) expect(await keysIn(store, { kind: 'time', at })).toBe(keys);
  expect(host.errors).toEqual([]);
});

test('a proof without a result is retried, and nothing is deleted meanwhile', async () => {
  const { host, prover } = await proven();
  const { proven_at } = host.status;
  outcome = 'not-confirmed';
  await runFor(3 * RETENTION_MS);
  expect(prover.problem).toEqual({ code: 'ARCHIVE_PROOF', text: 'not-confirmed' });
  expect([comparisons, hasDeleted(), host.status.proven_at]).toEqual([5, false, proven_at]);
  outcome = 'equal';
  await runUntil(() => prover.problem === undefined);
  expect(host.head?.timeline).toBe(1);
});

test('a proof that the loss of the primary interrupts has not failed', async () => {
  const host = (await Host.create(store, 3)).start();
  const compare = vi.fn<ProverOptions['compare']>(async () => ({ result: 'equal' }));
  compare.mockImplementationOnce(async () => {
    host.isConnected = false;
    return { result: 'not-confirmed' };
  });
  const { prover } = startProver(host, { compare, intervalMs: 60_000 });
  await runUntil(() => !host.isConnected);
  await runFor(15_000);
  expect([host.errors, prover.problem, compare.mock.calls.length]).toEqual([[], undefined, 1]);
  host.isConnected = true;
  await runUntil(() => host.status.proven_at);
  expect(host.errors).toEqual([]);
});

test('a primary that is not being followed is not compared', async () => {
  const { host } = await proven();
  host.isConnected = false;
  await runFor(RETENTION_MS + 10_000);
  expect(comparisons).toBe(1);
});

test('a difference ends the timeline, and only its proven part is still listed as restorable', async () => {
  const { host, prover } = await proven();
  await writeSlices(host, 2);
  outcome = 'differs';
  await runUntil(() => host.status.periods?.length === 2);
  const [first] = host.status.periods ?? [];
  expect(first?.to).toBe(first?.from);
  expect(prover.problem).toEqual({ code: 'ARCHIVE_PROOF', text: 'differs' });
  outcome = 'equal';
  await runUntil(() => prover.problem === undefined);
  expect([comparisons, host.head?.timeline]).toEqual([3, 2]);
});

test('a repair that the shipper has forgotten is requested again', async () => {
  const { host, prover } = await proven();
  await writeSlices(host, 2);
  vi.spyOn(host.shipper, 'beginAgain').mockResolvedValueOnce();
  outcome = 'differs';
  await runUntil(() => prover.problem);
  outcome = 'equal';
  await runUntil(() => prover.problem === undefined);
  expect(host.head?.timeline).toBe(2);
});

test('a damaged slice is reported once, and stays out of the periods after a restart', async () => {
  const { host, prover, stop } = await proven();
  await writeSlices(host, 3);
  const name = sliceName((host.head?.number ?? 0) - 1);
  const slice = required(store.objects.get(name), name);
  slice.bytes = slice.bytes.subarray(0, -1);
  await runUntil(() => host.status.periods?.length === 2);
  const text = `${name} in the archive is truncated`;
  expect(prover.problem).toEqual({ code: 'ARCHIVE_DAMAGED', text });
  const [before] = host.status.periods ?? [];
  expect(await keysIn(store, { kind: 'time', at: Date.parse(before?.to ?? '') })).toBe(4);
  expect(await keysIn(store)).toBe(6);

  stop();
  await host.stop();
  const restartMs = Date.now();
  startProver(host.start(), { retentionMs: 0 });
  await runUntil(() => Date.parse(host.status.proven_at ?? '') > restartMs);
  expect(host.status.periods?.[0]).toEqual(before);
  expect(host.errors.map(({ message }) => message)).toEqual([text]);
});

test('a failed check triggers one early proof, which repairs the archive', async () => {
  const { host } = await proven({ retentionMs: 0 });
  await writeSlices(host, 3);
  store.objects.delete(sliceName((host.head?.number ?? 0) - 2));
  const { proofRequest } = host.recording.dataDir;
  writeFileSync(proofRequest, '');
  await runUntil(() => host.status.periods?.length === 2);
  expect([comparisons, existsSync(proofRequest), await keysIn(store)]).toEqual([2, false, 6]);
});

test('a long replay brings the next proof and its base forward', () => {
  const dayMs = 24 * 3_600_000;
  const small = { entries: 1_000, bytes: 1e6, spanMs: 60_000, databaseBytes: 1e6 };
  const backlogs = [
    small,
    { ...small, entries: 2e6 },
    { ...small, bytes: 2e9 },
    { ...small, entries: 2e6, databaseBytes: 8e9 },
  ];
  expect(backlogs.map(each => isProofDue(60_000, each, dayMs))).toEqual([false, true, true, false]);
  expect(backlogs.map(each => isBaseWanted(each, dayMs))).toEqual([false, true, true, false]);
});

test('objects that survive only as noncurrent versions are reported until a proof finds none', async () => {
  store.hidden.add(sliceName(1));
  const { prover } = await proven();
  expect([prover.hidden, prover.problem]).toEqual([1, undefined]);
  store.hidden.clear();
  await runUntil(() => prover.hidden === 0);
  expect(comparisons).toBe(2);
});
