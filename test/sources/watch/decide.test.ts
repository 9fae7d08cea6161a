import { expect, test } from 'vitest';
import { decide, type LeaseNews, stepData } from '../../../src/sources/watch/entry-codec.ts';
import { readWatchMessage } from '../../../src/sources/watch/messages.ts';
import { describeApplied } from '../../apply/describe.ts';
import { MemoryState } from '../../apply/memory-state.ts';
import { type TestEvent, watchResponse } from './kit.ts';

/** A local state to which watch events are applied one revision at a time. */
class Followed {
  readonly state = new MemoryState();

  /** Applies the events, which must share one revision, and returns their effect. */
  apply(events: readonly TestEvent[], leases: readonly LeaseNews[] = []) {
    const revision = events[0]?.revision ?? 0;
    const [part] = readWatchMessage(watchResponse(events)).parts;
    const data = stepData(part?.bytes ?? new Uint8Array(0), leases);
    const decided = decide(revision, data, this.state);
    this.state.advance(decided.applied.changes);
    return decided;
  }

  text(events: readonly TestEvent[], leases?: readonly LeaseNews[]): string {
    return describeApplied(this.apply(events, leases).applied);
  }
}

test('applies a put and a delete', () => {
  const followed = new Followed();
  expect(followed.text([{ key: 'a', revision: 2, version: 1, value: 'x' }])).toBe(
    'applied; put "a" create=2 mod=2 version=1 (1 bytes); revision 2',
  );
  expect(followed.text([{ key: 'a', revision: 3, version: 0 }])).toBe(
    'applied; delete "a"; revision 3',
  );
});

test('uses the last event for each key in a revision', () => {
  const followed = new Followed();
  followed.apply([
    { key: 'a', revision: 2, version: 1 },
    { key: 'b', revision: 2, version: 1 },
  ]);
  const decided = followed.apply([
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
  [
    'a put that skips a version',
    { key: 'a', revision: 9, version: 3, created: 2 },
  ],
  ['a put that recreates a key that was never deleted', { key: 'a', revision: 9, version: 1 }],
  ['a delete of a key that was never put', { key: 'never', revision: 9, version: 0 }],
])('%s shows that events are missing', (_, event) => {
  const followed = new Followed();
  followed.apply([{ key: 'a', revision: 2, version: 1 }]);
  expect(followed.apply([event]).isAfterGap).toBe(true);
});

test('grants a lease once, before the first key that uses it', () => {
  const followed = new Followed();
  expect(followed.text([{ key: 'a', revision: 2, version: 1, lease: 7 }], [[7n, 60]])).toBe(
    'applied; lease-grant 7 ttl=60; put "a" create=2 mod=2 version=1 lease=7 (0 bytes); revision 2',
  );
  expect(followed.apply([{ key: 'a', revision: 3, version: 0 }]).leasesInDoubt).toEqual([7n]);
  expect(followed.text([{ key: 'b', revision: 4, version: 1, lease: 7 }], [[7n, 60]])).toBe(
    'applied; put "b" create=4 mod=4 version=1 lease=7 (0 bytes); revision 4',
  );
});

test('flags a lease for a recheck when it is reported with a different TTL', () => {
  const followed = new Followed();
  followed.apply([{ key: 'a', revision: 2, version: 1, lease: 7 }], [[7n, 60]]);
  const decided = followed.apply([{ key: 'b', revision: 3, version: 1, lease: 7 }], [[7n, 900]]);
  expect(decided.leasesInDoubt).toEqual([7n]);
});

test('puts the key without a lease if the lease had expired before its TTL was read', () => {
  const followed = new Followed();
  expect(followed.text([{ key: 'a', revision: 2, version: 1, lease: 7 }])).toBe(
    'applied; put "a" create=2 mod=2 version=1 (0 bytes); revision 2',
  );
});

test('puts a key without a lease when it is detached with its value unchanged', () => {
  const followed = new Followed();
  followed.apply([{ key: 'a', revision: 2, version: 1, lease: 7 }], [[7n, 60]]);
  const decided = followed.apply([{ key: 'a', revision: 3, version: 2, created: 2 }]);
  expect(describeApplied(decided.applied)).toContain('put "a" create=2 mod=3 version=2 (0 bytes)');
  expect(decided.leasesInDoubt).toEqual([7n]);
});
