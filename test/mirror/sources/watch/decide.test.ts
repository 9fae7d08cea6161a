import { expect, test } from 'vitest';
import {
  encodeRevisionEntry,
  evaluateRevision,
  type LeaseTtl,
} from '../../../../src/watch/entry-codec.ts';
import { readWatchMessage } from '../../../../src/watch/messages.ts';
import { describeApplied } from '../../../apply/describe.ts';
import { MemoryState } from '../../../apply/memory-state.ts';
import { type TestEvent, watchResponse } from './kit.ts';

/** A local state to which watch events are applied one revision at a time. */
class Follower {
  readonly state = new MemoryState();

  /** Applies the events, which must share one revision, and returns their effect. */
  apply(events: readonly TestEvent[], leases: readonly LeaseTtl[] = []) {
    const revision = events[0]?.revision ?? 0;
    const [part] = readWatchMessage(watchResponse(events)).parts;
    const data = encodeRevisionEntry(part?.bytes ?? new Uint8Array(0), leases);
    const decided = evaluateRevision(revision, data, this.state);
    this.state.advance(decided.applied.changes);
    return decided;
  }

  text(events: readonly TestEvent[], leases?: readonly LeaseTtl[]): string {
    return describeApplied(this.apply(events, leases).applied);
  }
}

test('applies a put and a delete', () => {
  const follower = new Follower();
  expect(follower.text([{ key: 'a', revision: 2, version: 1, value: 'x' }])).toBe(
    'applied; put "a" create=2 mod=2 version=1 (1 bytes); revision 2',
  );
  expect(follower.text([{ key: 'a', revision: 3, version: 0 }])).toBe(
    'applied; delete "a"; revision 3',
  );
});

test('uses the last event for each key in a revision', () => {
  const follower = new Follower();
  follower.apply([
    { key: 'a', revision: 2, version: 1 },
    { key: 'b', revision: 2, version: 1 },
  ]);
  const decided = follower.apply([
    { key: 'a', revision: 3, version: 0 },
    { key: 'b', revision: 3, version: 0 },
    { key: 'b', revision: 3, version: 1, value: 'new' },
  ]);
  expect(describeApplied(decided.applied)).toBe(
    'applied; delete "a"; put "b" create=3 mod=3 version=1 (3 bytes); revision 3',
  );
  expect(decided.isAfterGap).toBe(false);
});

test.each([
  ['a put that skips a version', { key: 'a', revision: 9, version: 3, created: 2 }],
  ['a put that recreates a key that was never deleted', { key: 'a', revision: 9, version: 1 }],
  ['a delete of a key that was never put', { key: 'never', revision: 9, version: 0 }],
])('%s shows that events are missing', (_, event) => {
  const follower = new Follower();
  follower.apply([{ key: 'a', revision: 2, version: 1 }]);
  expect(follower.apply([event]).isAfterGap).toBe(true);
});

test('grants a lease once, before the first key that uses it', () => {
  const follower = new Follower();
  expect(follower.text([{ key: 'a', revision: 2, version: 1, lease: 7 }], [[7n, 60]])).toBe(
    'applied; lease-grant 7 ttl=60; put "a" create=2 mod=2 version=1 lease=7 (0 bytes); revision 2',
  );
  expect(follower.apply([{ key: 'a', revision: 3, version: 0 }]).leasesToRecheck).toEqual([7n]);
  expect(follower.text([{ key: 'b', revision: 4, version: 1, lease: 7 }], [[7n, 60]])).toBe(
    'applied; put "b" create=4 mod=4 version=1 lease=7 (0 bytes); revision 4',
  );
});

test('flags a lease for a recheck when it is reported with a different TTL', () => {
  const follower = new Follower();
  follower.apply([{ key: 'a', revision: 2, version: 1, lease: 7 }], [[7n, 60]]);
  const decided = follower.apply([{ key: 'b', revision: 3, version: 1, lease: 7 }], [[7n, 900]]);
  expect(decided.leasesToRecheck).toEqual([7n]);
});

test('puts the key without a lease if the lease had expired before its TTL was read', () => {
  const follower = new Follower();
  expect(follower.text([{ key: 'a', revision: 2, version: 1, lease: 7 }])).toBe(
    'applied; put "a" create=2 mod=2 version=1 (0 bytes); revision 2',
  );
});

test('puts a key without a lease when it is detached with its value unchanged', () => {
  const follower = new Follower();
  follower.apply([{ key: 'a', revision: 2, version: 1, lease: 7 }], [[7n, 60]]);
  const decided = follower.apply([{ key: 'a', revision: 3, version: 2, created: 2 }]);
  expect(describeApplied(decided.applied)).toContain('put "a" create=2 mod=3 version=2 (0 bytes)');
  expect(decided.leasesToRecheck).toEqual([7n]);
});
