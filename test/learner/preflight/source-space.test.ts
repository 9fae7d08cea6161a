import { expect, test } from 'vitest';
import type { DatabaseSize } from '../../../src/download/database-sizes.ts';
import { evaluateSpace } from '../../../src/learner/preflight/source-space.ts';

const MIB = 1024 * 1024;

/** The verdict for one member that gained `writes` entries in one second. */
function verdictFor(size: Partial<DatabaseSize>, writes = 0) {
  const before = { memberId: 1n, bytes: 84 * MIB, usedBytes: 84 * MIB, entries: 7, quotaBytes: 0 };
  const after = { ...before, entries: 7 + writes, ...size };
  const { state, code, text } = evaluateSpace([before], [after], 1_000);
  return { verdict: code ?? state, text };
}

test('estimates from the current write rate whether the source has room to send a snapshot', () => {
  const quotaBytes = 200 * MIB;
  expect(verdictFor({ quotaBytes })).toEqual({
    verdict: 'ok',
    text: 'the database uses 84.0 MiB of 200.0 MiB; the primary is currently idle',
  });
  const busy = verdictFor({ quotaBytes }, 1_000);
  expect(busy.verdict).toBe('SOURCE_SPACE');
  expect(busy.text).toBe(
    'the database uses 84.0 MiB of 200.0 MiB; at 1,000 writes per second, a snapshot must transfer within 13 s: if the link is slower than 52 Mbit/s, raise --quota-backend-bytes or seed from a backup file',
  );
  expect(verdictFor({ quotaBytes: 4_096 * MIB }, 1_000).verdict).toBe('ok');
  expect(verdictFor({ quotaBytes, usedBytes: 180 * MIB }).verdict).toBe('SOURCE_SPACE');
});

test('assumes the default quota when no member reports one, and mentions the assumption', () => {
  const { verdict, text } = verdictFor({ quotaBytes: undefined });
  expect(verdict).toBe('ok');
  expect(text).toContain('of 2.0 GiB (assumed, because no member reports its quota)');
  expect(verdictFor({ quotaBytes: Number.POSITIVE_INFINITY }, 9_000).verdict).toBe('ok');
  expect(evaluateSpace([], [], 1_000).state).toBe('unknown');
});

test('does not call a primary idle that answered only once', () => {
  const size = { memberId: 1n, bytes: MIB, usedBytes: MIB, entries: 7, quotaBytes: 200 * MIB };
  expect(evaluateSpace([], [size], 1_000).state).toBe('unknown');
});
