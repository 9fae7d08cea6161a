import { expect, test } from 'vitest';
import { decodePayload } from '../../../src/etcd/wire/internal-raft-request.ts';
import { estimateLostRevisions, skipRevisions } from '../../../src/replica/core/skip-revisions.ts';

test('skips twice as many revisions as the source may have issued, within bounds', () => {
  expect(estimateLostRevisions()).toEqual({ skipped: 1_000, excess: 0 });
  expect(estimateLostRevisions(200, 9)).toEqual({ skipped: 4_000, excess: 0 });
  expect(estimateLostRevisions(100, 599)).toEqual({ skipped: 100_000, excess: 20_000 });
});

test('each request consumes one revision, and the last one compacts the history', () => {
  let id = 0n;
  const requests = skipRevisions({
    count: 1_000,
    revision: 50,
    key: Buffer.from('k'),
    sourceMembers: [0xabcn],
    requestId: () => ++id,
  }).map(data => {
    const payload = decodePayload(data, { v2Requests: false });
    if (payload.kind !== 'v3') throw new Error('not a v3 request');
    return payload;
  });
  const kinds = requests.map(({ request }) => request.kind);
  // Puts fail while a NOSPACE alarm inherited from the source is raised.
  expect(requests[0]?.request).toEqual({ kind: 'alarm', action: 2, memberId: 0xabcn, alarm: 1 });
  expect(kinds.filter(kind => kind === 'put')).toHaveLength(999);
  expect(kinds.slice(-2)).toEqual(['delete-range', 'compaction']);
  expect(requests.at(-1)?.request).toMatchObject({ revision: 1_050n });
  expect(requests.every(({ header }) => header.id !== 0n)).toBe(true);
});
