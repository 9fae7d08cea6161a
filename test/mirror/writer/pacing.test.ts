import { expect, test } from 'vitest';
import { Pacing } from '../../../src/mirror/writer/planner/pacing.ts';

/** Returns a Pacing that has measured one batch, sent alone and answered after `answerMs`. */
function measured(answerMs: number, nowMs: number): Pacing {
  const pacing = new Pacing();
  pacing.onSent(nowMs - answerMs);
  pacing.onCommitted({ tookMs: answerMs, ops: 1, wasAlone: true }, nowMs);
  return pacing;
}

test('sends a batch immediately when nothing is in flight', () => {
  const pacing = measured(30, 1_000);
  pacing.onSent(1_000);
  expect(pacing.waitMs(0, 1_000)).toBe(0);
});

test('keeps one batch in flight until a response time has been measured', () => {
  const pacing = new Pacing();
  pacing.onSent(0);
  expect(pacing.waitMs(1, 500)).toBe(Number.POSITIVE_INFINITY);
});

test('keeps two batches in flight at low latency and more at high latency, a few milliseconds apart', () => {
  const near = measured(5, 1_000);
  near.onSent(1_000);
  expect([near.waitMs(1, 1_001), near.waitMs(1, 1_004)]).toEqual([3, 0]);
  expect(near.waitMs(2, 1_010)).toBe(Number.POSITIVE_INFINITY);
  const far = measured(32, 1_000);
  far.onSent(1_000);
  expect([far.waitMs(8, 1_001), far.waitMs(8, 1_004)]).toEqual([3, 0]);
  expect(far.waitMs(9, 1_010)).toBe(Number.POSITIVE_INFINITY);
  const further = measured(1_000, 1_000);
  expect(further.waitMs(16, 1_010)).toBe(Number.POSITIVE_INFINITY);
});

test('spaces batches further apart after reordering, until many have kept their order', () => {
  const pacing = measured(100, 0);
  pacing.onOvertaken();
  pacing.onSent(0);
  expect(pacing.waitMs(1, 0)).toBe(8);
  for (let i = 0; i < 10; i += 1) pacing.onOvertaken();
  expect(pacing.waitMs(1, 0)).toBe(32);
  for (let i = 0; i < 32; i += 1) pacing.onCommitted({ tookMs: 100, ops: 1, wasAlone: false }, 10);
  expect(pacing.waitMs(1, 0)).toBe(16);
});

test('sends a batch alone to measure again after a second', () => {
  const pacing = measured(32, 0);
  expect(pacing.waitMs(1, 900)).toBe(0);
  expect(pacing.waitMs(1, 1_100)).toBe(Number.POSITIVE_INFINITY);
});

test("does not mistake the server's work on a large batch for distance", () => {
  const pacing = measured(2, 0);
  pacing.onCommitted({ tookMs: 40, ops: 2_000, wasAlone: true }, 40);
  expect([pacing.waitMs(1, 50), pacing.waitMs(2, 50)]).toEqual([0, Number.POSITIVE_INFINITY]);
});

test('follows a destination that has moved further away, with the next probe', () => {
  const pacing = measured(2, 0);
  expect([pacing.isProbeDue(900), pacing.isProbeDue(1_100)]).toEqual([false, true]);
  pacing.onCommitted({ tookMs: 32, ops: 1, wasAlone: true }, 1_132);
  expect([pacing.isProbeDue(1_140), pacing.waitMs(8, 1_140)]).toEqual([false, 0]);
});

test('measures with a large batch if the caller sends no probe', () => {
  const pacing = new Pacing();
  pacing.onCommitted({ tookMs: 32, ops: 2_000, wasAlone: true }, 32);
  expect(pacing.waitMs(8, 40)).toBe(0);
});

test('keeps two batches in flight at low latency, however often they are reordered', () => {
  const pacing = measured(20, 0);
  for (let i = 0; i < 10; i += 1) pacing.onOvertaken();
  pacing.onSent(0);
  expect(pacing.waitMs(1, 0)).toBe(12);
});
