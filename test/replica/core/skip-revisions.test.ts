import { expect, test } from 'vitest';
import { decodePayload } from '../../../src/etcd/wire/internal-raft-request.ts';
import { nextRound, skipRevisions } from '../../../src/replica/core/skip-revisions.ts';

test('no round is too short for a put and a delete', () => {
  expect([1_000, 100_001, 200_001].map(nextRound)).toEqual([1_000, 100_001, 100_000]);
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
