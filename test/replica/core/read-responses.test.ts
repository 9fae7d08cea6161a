import { expect, test } from 'vitest';
import { ReadResponses } from '../../../src/replica/core/read-responses.ts';

/** Member 1 sends the requests 10 ms apart. Returns the contexts that are answered at `nowMs`. */
function answered(contexts: readonly number[], nowMs: number): number[] {
  const responses = new ReadResponses();
  for (const [i, context] of contexts.entries())
    responses.requested(1n, Uint8Array.of(context), 10 * i);
  responses.requested(2n, Uint8Array.of(9), 0);
  return contexts.filter(context => responses.take(1n, Uint8Array.of(context), nowMs));
}

test("only a member's latest request is answered", () => {
  expect(answered([1], 50)).toEqual([1]);
  expect(answered([1, 2, 3], 50)).toEqual([3]);
});

test('repeats with the same context, as older releases send them, are answered once', () => {
  expect(answered([1, 1, 1], 50)).toEqual([1]);
});

test('a slow source does not starve a member that keeps repeating its request', () => {
  expect(answered([1, 2, 3], 1_000)).toEqual([1, 2, 3]);
});

test('a request that is repeated after a lost response is answered again', () => {
  const responses = new ReadResponses();
  for (const nowMs of [0, 500]) {
    responses.requested(1n, Uint8Array.of(1), nowMs);
    expect(responses.take(1n, Uint8Array.of(1), nowMs)).toBe(true);
  }
});
