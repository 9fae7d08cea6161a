import { describe, expect, test } from 'vitest';
import { lagsOf } from '../../bench/arrivals.ts';
import { firstDifference, type Row } from '../../bench/compare.ts';
import { kubernetesRequest } from '../../bench/kubernetes-workload.ts';

describe('lagsOf', () => {
  test('a write that was merged away arrives with the next one that is seen', () => {
    expect(
      lagsOf(
        [
          [2, 10],
          [3, 11],
          [4, 12],
        ],
        [
          [2, 13],
          [4, 20],
          [4, 30],
        ],
      ),
    ).toEqual([3, 9, 8]);
  });

  test('an early arrival counts as zero, and a missing one as NaN', () => {
    expect(
      lagsOf(
        [
          [2, 10],
          [3, 11],
        ],
        [[2, 9]],
      ),
    ).toEqual([0, Number.NaN]);
  });
});

describe('firstDifference', () => {
  /** Each word is one character each of a key, its value and its lease. */
  async function* rows(text: string): AsyncGenerator<Row, void> {
    for (const [key = '', value = '', lease = ''] of text.split(' '))
      yield { key, value: Buffer.from(value), lease };
  }

  test.each([
    ['a10 c27', undefined],
    ['a10', 'c is missing'],
    ['c27', 'a is missing'],
    ['a10 b10 c27', 'b is not at the source'],
    ['a10 c27 d10', 'd is not at the source'],
    ['a10 c37', 'c has another value'],
    ['a10 c20', 'c has another lease'],
  ])('%s: %s', async (copy, difference) => {
    expect(await firstDifference(rows('a10 c27'), rows(copy))).toBe(difference);
  });
});

test('the Kubernetes load has the documented shape', () => {
  const requests = Array.from({ length: 30_000 }, (_, number) => kubernetesRequest(number));
  const shareOf = (holds: (request: (typeof requests)[number]) => boolean): number =>
    requests.filter(holds).length / requests.length;
  expect(shareOf(({ kind }) => kind === 'event')).toBeCloseTo(0.1, 2);
  expect(shareOf(({ kind }) => kind === 'conflict')).toBeCloseTo(0.02, 2);
  expect(shareOf(({ key }) => key.startsWith('/registry/leases/'))).toBeCloseTo(0.2, 2);
  const objects = new Set(requests.filter(({ kind }) => kind !== 'event').map(({ key }) => key));
  expect(objects.size).toBeGreaterThan(2_990);
  expect(objects.size).toBeLessThanOrEqual(3_000);
  expect(shareOf(({ value }) => value.length >= 512 && value.length <= 5_120)).toBe(1);
  expect(kubernetesRequest(1_234)).toEqual(requests[1_234]);
  expect(Buffer.from(kubernetesRequest(1_234).value).toString('latin1', 0, 5)).toBe('1234:');
});
