import { expect, test } from 'vitest';
import { decide, type LeaseNews, stepData } from '../../../src/sources/watch/entry-codec.ts';
import { readWatchMessage } from '../../../src/sources/watch/messages.ts';
import { describeApplied } from '../../apply/describe.ts';
import { MemoryState } from '../../apply/memory-state.ts';
import { type TestEvent, watchResponse } from './kit.ts';

/** A state that revisions are applied to as they come. */
class Followed {
  readonly state = new MemoryState();

  /** What the events, all of one revision, did. */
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

test('a put and a delete', () => {
  const followed = new Followed();
  expect(followed.text([{ key: 'a', revision: 2, version: 1, value: 'x' }])).toBe(
    'applied; put "a" create=2 mod=2 version=1 (1 bytes); revision 2',
  );
  expect(followed.text([{ key: 'a', revision: 3, version: 0 }])).toBe(
    'applied; delete "a"; revision 3',
  );
});

test('the last event of a key counts', () => {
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
    'a put of a key that is newer than it can be',
    { key: 'a', revision: 9, version: 3, created: 2 },
  ],
  ['a put that begins anew without a delete before', { key: 'a', revision: 9, version: 1 }],
  ['a delete of a key that was never put', { key: 'never', revision: 9, version: 0 }],
])('%s shows that events are missing', (_, event) => {
  const followed = new Followed();
  followed.apply([{ key: 'a', revision: 2, version: 1 }]);
  expect(followed.apply([event]).isAfterGap).toBe(true);
});

test('a lease is granted once, before the first key that names it', () => {
  const followed = new Followed();
  expect(followed.text([{ key: 'a', revision: 2, version: 1, lease: 7 }], [[7n, 60]])).toBe(
    'applied; lease-grant 7 ttl=60; put "a" create=2 mod=2 version=1 lease=7 (0 bytes); revision 2',
  );
  expect(followed.apply([{ key: 'a', revision: 3, version: 0 }]).leasesInDoubt).toEqual([7n]);
  expect(followed.text([{ key: 'b', revision: 4, version: 1, lease: 7 }], [[7n, 60]])).toBe(
    'applied; put "b" create=4 mod=4 version=1 lease=7 (0 bytes); revision 4',
  );
});

test('a lease that is told with another TTL is in doubt', () => {
  const followed = new Followed();
  followed.apply([{ key: 'a', revision: 2, version: 1, lease: 7 }], [[7n, 60]]);
  const decided = followed.apply([{ key: 'b', revision: 3, version: 1, lease: 7 }], [[7n, 900]]);
  expect(decided.leasesInDoubt).toEqual([7n]);
});

test('a lease that had ended when we asked for it binds nothing', () => {
  const followed = new Followed();
  expect(followed.text([{ key: 'a', revision: 2, version: 1, lease: 7 }])).toBe(
    'applied; put "a" create=2 mod=2 version=1 (0 bytes); revision 2',
  );
});

test('a key that loses its lease without a new value is put without one', () => {
  const followed = new Followed();
  followed.apply([{ key: 'a', revision: 2, version: 1, lease: 7 }], [[7n, 60]]);
  const decided = followed.apply([{ key: 'a', revision: 3, version: 2, created: 2 }]);
  expect(describeApplied(decided.applied)).toContain('put "a" create=2 mod=3 version=2 (0 bytes)');
  expect(decided.leasesInDoubt).toEqual([7n]);
});
