import { expect, test } from 'vitest';
import { type ByteString, utf8ToByteString as bytes } from '../../../src/base/model/bytes.ts';
import type { Change } from '../../../src/base/model/changes.ts';
import { encodeCheckpoint } from '../../../src/checkpoint/checkpoint.ts';
import { UpstreamWatch } from '../../../src/mirror/guards/upstream-watch.ts';
import { type CheckpointFields, checkpointWith } from '../../checkpoint/build.ts';

const DESTINATION = 0xbn;
const promoted = {
  kind: 'promoted' as const,
  atMs: 1,
  isComplete: true,
  highestRevision: 1,
  openMs: 1,
  bumpTo: undefined,
  leaseGrace: 1,
  areLeasesSettled: true,
};

function checkpointOf(clusterId: bigint, more: CheckpointFields = {}): Uint8Array {
  return encodeCheckpoint(checkpointWith({ clusterId, index: 9, revision: 9, ...more }));
}

/** Returns a watch over the given source keys, and the upstream clusters that it reports. */
function watched(keys: Map<string, Uint8Array>) {
  const upstream: (readonly bigint[])[] = [];
  const rows = [...keys].map(([key, value]) => [bytes(key), { value }] as const);
  const record = (key: ByteString) => rows.find(([found]) => found === key)?.[1];
  const state = {
    getKey: record,
    scanKeys: (start: ByteString, end: ByteString = '\xff' as ByteString) =>
      rows.filter(([key]) => key >= start && key < end),
  };
  const watch = new UpstreamWatch({
    checkpointPrefix: 'sync/',
    destinationId: DESTINATION,
    state: state as never,
    isCurrent: () => true,
    onUpstream: ids => upstream.push(ids),
  });
  const changes = [...keys.keys()].map(key => ({ kind: 'put', key: bytes(key) }));
  watch.onApplied(changes as unknown as Change[]);
  return { watch, upstream };
}

test.each([
  ['the destination', 'sync/b', checkpointOf(DESTINATION), '"sync/b"'],
  ['the destination, under another prefix', 'other/b', checkpointOf(DESTINATION), '"other/b"'],
  [
    'a cluster downstream of the destination',
    'sync/c',
    checkpointOf(0xcn, { upstream: [DESTINATION] }),
    '"sync/c"',
  ],
])('detects a loop when the source receives changes from %s', (_, key, value, named) => {
  const { watch, upstream } = watched(new Map([[key, value]]));
  expect(watch.check()).toMatchObject({
    code: 'PAIR_REVERSED',
    message: expect.stringContaining(named),
  });
  expect(upstream).toEqual([]);
});

test('ignores promoted, overwritten and lookalike checkpoints, and reports the upstream clusters', () => {
  const { watch, upstream } = watched(
    new Map([
      ['sync/b', Buffer.from('ended')],
      ['sync/b/seat', Buffer.from('{}')],
      ['sync/c', checkpointOf(0xcn, { upstream: [0xdn] })],
      ['sync/e', checkpointOf(0xen, { stage: promoted })],
      ['web', Buffer.from('1')],
      ['old/b', checkpointOf(DESTINATION, { stage: promoted })],
    ]),
  );
  expect(watch.check()).toBeUndefined();
  expect(upstream).toEqual([[0xcn, 0xdn]]);
});
