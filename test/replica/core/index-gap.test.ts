import { expect, test } from 'vitest';
import { IndexGap } from '../../../src/replica/core/index-gap.ts';

test('a standby that is behind is padded, and blocks a switchover until then', () => {
  const gap = new IndexGap(false);
  const indexes = { source: 25_000, standby: 20_000 };
  expect(gap.next(indexes, 0)).toEqual({ at: 'standby', count: 5_000 });
  expect(gap.problems(indexes)).toMatchObject([{ isBlocker: true }]);
});

test('the source is not padded for a token that it has reached', () => {
  const gap = new IndexGap(true);
  gap.tokenIssued(100, 0);
  const indexes = { source: 100, standby: 20_000 };
  expect(gap.next(indexes, 5_000)).toBeUndefined();
  expect(gap.problems(indexes)).toEqual([]);
});

test('without forwarding, a token that is ahead is only reported', () => {
  const gap = new IndexGap(false);
  gap.tokenIssued(200, 0);
  const indexes = { source: 100, standby: 200 };
  expect(gap.next(indexes, 5_000)).toBeUndefined();
  // An operator's few logins draw no warning.
  expect(gap.problems(indexes, 5_000)).toEqual([]);
  for (let login = 0; login < 4; login += 1) gap.tokenIssued(200, 0);
  expect(gap.problems(indexes, 5_000)).toMatchObject([{ isBlocker: false }]);
  expect(gap.problems(indexes, 600_000)).toEqual([]);
  expect(gap.problems(indexes)).toHaveLength(1);
});

test("the tokens of etcd-syncer's own user are levelled and reported, but draw no lasting warning", () => {
  const indexes = { source: 100, standby: 200 };
  const [gap, forwarding] = [new IndexGap(false), new IndexGap(true)];
  for (let login = 0; login < 10; login += 1) gap.ownTokenIssued(200, 0);
  expect(gap.problems(indexes, 5_000)).toEqual([]);
  expect(gap.problems(indexes)).toHaveLength(1);
  forwarding.ownTokenIssued(200, 0);
  expect(forwarding.next(indexes, 5_000)).toMatchObject({ at: 'source' });
});

test('an hour of health checks with logins costs the source few proposals, and ends level', () => {
  const gap = new IndexGap(true);
  const indexes = { source: 0, standby: 0 };
  let proposals = 0;
  for (let nowMs = 0; nowMs < 3_600_000; nowMs += 500) {
    if (nowMs % 5_000 === 0 && nowMs < 3_590_000) gap.tokenIssued(++indexes.standby, nowMs);
    const padding = gap.next(indexes, nowMs);
    if (padding === undefined) continue;
    proposals += 1;
    indexes.source += padding.count;
    indexes.standby += 1;
    expect(indexes.source).toBe(indexes.standby);
  }
  expect(proposals).toBeLessThanOrEqual(15);
  expect(indexes.source).toBe(indexes.standby);
});
