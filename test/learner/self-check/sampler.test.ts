import { expect, test } from 'vitest';
import { Writer } from '../../../src/etcd/wire/cursor.ts';
import type { Entry } from '../../../src/etcd/wire/types.ts';
import { findDisagreements } from '../../../src/learner/self-check/items.ts';
import { Sampler } from '../../../src/learner/self-check/sampler.ts';

let index = 0;

/** InternalRaftRequest: 4 put, 9 lease_revoke, 10 alarm, 100 header. */
function entry(field: number, request: Writer): Entry {
  const header = new Writer().int64Field(1, 9n).finish();
  const data = new Writer().bytesField(field, request.finish()).bytesField(100, header).finish();
  index += 1;
  return { type: 0, term: 1, index, data };
}

const put = (key: string, lease = 0n): Entry =>
  entry(4, new Writer().bytesField(1, Buffer.from(key)).int64Field(3, lease));

function nextKeys(sampler: Sampler): string[] {
  const question = sampler.next();
  return question.about === 'keys' ? question.ranges.map(({ start }) => start) : [];
}

test('a rare kind of write is sampled among many common ones, and so are the newest of those', () => {
  const sampler = new Sampler();
  sampler.add(put('leased', 7n));
  for (let i = 0; i < 900; i += 1) sampler.add(put(`plain/${i}`));
  const keys = nextKeys(sampler);
  expect(keys.slice(0, 3)).toEqual(['leased', 'plain/899', 'plain/898']);
  expect(keys).toHaveLength(32);
});

test('a backlog is not decoded beyond a budget, except for other kinds of entries', () => {
  const sampler = new Sampler();
  for (let i = 0; i < 5_000; i += 1) sampler.add(put(`plain/${i}`));
  sampler.add(put('refused'), { outcome: { kind: 'refused', reason: 'no' }, changes: [] });
  expect(nextKeys(sampler).slice(0, 2)).toEqual(['plain/999', 'refused']);
});

test('keys are asked about at least every second time, and a repeated question comes first', () => {
  const sampler = new Sampler();
  sampler.add(entry(9, new Writer().int64Field(1, 7n)));
  const suspect = { about: 'item', item: { kind: 'alarms' }, suspected: ['x'] } as const;
  sampler.repeat(suspect);
  const none = { about: 'keys', ranges: [] };
  expect(Array.from({ length: 8 }, () => sampler.next())).toEqual([
    ...[none, suspect],
    ...[none, { about: 'item', item: { kind: 'leases' } }],
    ...[none, { about: 'item', item: { kind: 'lease', id: 7n } }],
    ...[none, none],
  ]);
});

test("the check's own listing of alarms does not cause another", () => {
  const sampler = new Sampler();
  sampler.add(entry(10, new Writer()));
  expect([sampler.next().about, sampler.next().about]).toEqual(['keys', 'keys']);
});

test('a fact that changed while the primary was asked is no disagreement', () => {
  const copy = {
    name: 'the copy',
    before: ['kept', 'ended', 'extra'],
    after: ['kept', 'new', 'extra'],
  };
  expect(findDisagreements(['kept', 'ended', 'missing'], copy)).toEqual([
    'the primary has missing, but the copy does not',
    'the copy has extra, but the primary does not',
  ]);
});
