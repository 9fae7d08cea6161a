import { expect, test } from 'vitest';
import { GzipProbe, LinkProbe } from '../../src/download/link-probe.ts';
import { randomValue, registryValue } from '../kit/registry-values.ts';

const CHUNK_BYTES = 32 * 1024;
const json = registryValue(1, CHUNK_BYTES);

function firstChoice(
  chunk: Uint8Array,
  megabitsPerSecond: number,
  totalBytes: number,
  probe = new LinkProbe(),
) {
  const waitedMs = (8 * chunk.length) / (1_000 * megabitsPerSecond);
  for (;;) {
    const choice = probe.add(chunk, waitedMs, totalBytes);
    if (choice !== undefined) return choice;
  }
}

test.for([
  ['JSON on a slow link', json, 20, 100e6, 'gzip'],
  ['JSON at 100 Mbit/s', json, 100, 100e6, 'gzip'],
  ['JSON on a link that is faster than gzip', json, 1_000, 1e9, 'plain'],
  ['data that does not shrink', randomValue(1, CHUNK_BYTES), 20, 100e6, 'plain'],
  ['a transfer that is nearly over', json, 20, 3e6, 'plain'],
] as const)('decides for %s', ([, chunk, rate, totalBytes, expected]) => {
  expect(firstChoice(chunk, rate, totalBytes)).toBe(expected);
});

test('a slow member at this site is no reason for gzip', () => {
  expect(firstChoice(json, 20, 100e6, new LinkProbe(() => true))).toBe('plain');
});

test('a pause of the member is no reason to drop gzip', () => {
  const probe = new GzipProbe(8e6);
  const waits = [0, 0, 0, 0, 15_000, ...Array(900).fill(1)];
  expect(waits.map(waitedMs => probe.add(json, waitedMs, 100e6))).not.toContain('plain');
});

test('a pause of the member is no reason for gzip', () => {
  const probe = new LinkProbe();
  const waits = [0, 0, 0, 0, 2_000, ...Array(300).fill(0.1)];
  expect(waits.flatMap(waitedMs => probe.add(json, waitedMs, 100e6) ?? [])).toEqual(['plain']);
});

test('a member that is busy for three seconds of a large transfer is no reason for gzip', () => {
  const probe = new LinkProbe();
  const waits = [...Array(750).fill(4), ...Array(600).fill(0.5)];
  expect(waits.map(waitedMs => probe.add(json, waitedMs, 1e9))).not.toContain('gzip');
  expect(firstChoice(json, 20, 1e9, new LinkProbe())).toBe('gzip');
});
