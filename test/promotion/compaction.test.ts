import { expect, test } from 'vitest';
import {
  type CompactionFacts,
  compactionWarnings,
  enablesAutoCompaction,
} from '../../src/promotion/compaction.ts';

test.each([
  ['--auto-compaction-retention=1h', true],
  ['-auto-compaction-retention 1000', true],
  ['--auto-compaction-retention=1 --auto-compaction-retention=0h --name=s1', false],
  ['--auto-compaction-mode=periodic --name=s1', false],
])('etcd %s compacts automatically: %s', (flags, expected) => {
  expect(enablesAutoCompaction(['etcd', ...flags.split(' ')])).toBe(expected);
});

test.each<[string, Partial<CompactionFacts>, number]>([
  ['loses the compactions of its source', {}, 1],
  ['reveals nothing', { isCompacted: undefined, autoCompacts: [] }, 1],
  ['has the flag on some members', { autoCompacts: [true, false] }, 1],
  ['has the flag on all members', { autoCompacts: [true, true] }, 0],
  ['serves Kubernetes', { hasKubernetes: true }, 0],
  ['has a source that never compacts', { isCompacted: false }, 0],
  ['has a compactor of its own', { isReplicated: false }, 0],
  ['has never had a compactor', { isReplicated: false, isCompacted: false }, 1],
])('a standby that %s', (_, facts, count) => {
  const usual = {
    isReplicated: true,
    isCompacted: true,
    autoCompacts: [false],
    hasKubernetes: false,
  };
  expect(compactionWarnings({ ...usual, ...facts })).toHaveLength(count);
  expect(compactionWarnings({ ...usual, ...facts }, true)).toEqual(
    Array(count).fill(expect.stringContaining('only while the service runs')),
  );
});
