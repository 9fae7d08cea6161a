import { expect, test } from 'vitest';
import { seededRandom } from '../../kit/load.ts';
import { sustainedPeak, trendOf } from './trend.ts';

const SAMPLES = 420;
const TOLERANCE = 5;

type Shape = (i: number, random: () => number) => number;

const LEVEL: Record<string, Shape> = {
  noise: (_, random) => 20 * random(),
  'short teeth': i => 10 * (i % 9),
  'teeth that are nearly a third long': i => i % 110,
  'bursts that become more frequent': (i, random) => (random() < i / SAMPLES ? 100 : 0),
};

function seriesOf(shape: Shape, leakPerSample: number): number[] {
  const random = seededRandom(1);
  return Array.from({ length: SAMPLES }, (_, i) => 100 + shape(i, random) + leakPerSample * i);
}

test.each(Object.entries(LEVEL))('%s: no trend', (_, shape) => {
  expect(trendOf(seriesOf(shape, 0), TOLERANCE).isRising).toBe(false);
});

test.each(Object.entries(LEVEL))('%s: a slow leak underneath is found', (_, shape) => {
  expect(trendOf(seriesOf(shape, 0.05), TOLERANCE).isRising).toBe(true);
});

test('one low sample at the start is no trend', () => {
  expect(trendOf([1, 50, 50, 50, 50, 50, 51, 51, 51], TOLERANCE)).toEqual({
    first: 50,
    last: 51,
    isRising: false,
  });
});

test('a series that is too short is an error', () => {
  expect(() => trendOf([1, 2], TOLERANCE)).toThrow('three samples');
});

test('a sustained peak ignores a single high sample', () => {
  expect(sustainedPeak([1, 9, 2, 5, 6, 1])).toBe(5);
});
