import { expect, test } from 'vitest';
import type { ReadinessFacts } from '../../../src/mirror/promote/facts.ts';
import type { PromotionPipeline } from '../../../src/mirror/promote/promotion-pipeline.ts';
import { startRetiring } from '../../../src/mirror/promote/retire-source.ts';

test.each<[string, object, number]>([
  ["only other tenants' writes", {}, 0],
  ["two of the pair's writes", { writesAfter: async () => 2 }, 2],
  ['entries that cannot be counted', { writesAfter: async () => undefined }, 5],
  ['a source that does not report its position', { readIndex: async () => undefined }, 5],
  ['no filter', { destination: { filter: { isIdentity: true } } }, 5],
])('counts the lost writes among five missed ones, with %s', async (_, change, lost) => {
  const replication = {
    received: 20,
    destination: { filter: { isIdentity: false } },
    readIndex: async () => 20,
    retire: async () => ({ text: '', missed: 5 }),
    writesAfter: async () => 0,
    ...change,
  } as unknown as PromotionPipeline;
  const facts = { confirmed: 15, revision: 9, isSourceAnswering: true } as ReadinessFacts;
  const readiness = { facts, sourceDeadline: () => undefined };
  const retired = startRetiring(replication, readiness, new AbortController().signal);
  expect(await retired()).toMatchObject({ missed: 5, lost });
});
