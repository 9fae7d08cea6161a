import { expect, test } from 'vitest';
import { Generator } from './generate.ts';
import type { Operation } from './operations.ts';

const SEED = { seed: 7, line: '3.5', memberIds: ['1'] };
const isFlood = ({ request }: Operation): boolean =>
  JSON.stringify(request).includes(JSON.stringify(Buffer.from('m/f')).slice(0, -2));

test('a flood puts thousands of keys in consecutive transactions, and then deletes them at once', () => {
  const generator = new Generator(SEED);
  const requests = Array.from({ length: generator.preparations + 1_031 }, () => generator.next());
  const flood = requests.slice(-31);
  expect(flood.every(isFlood)).toBe(true);
  expect(flood.map(({ kind }) => kind)).toEqual([...Array(30).fill('txn'), 'delete-range']);
  expect(requests.slice(0, -31).some(isFlood)).toBe(false);
});
