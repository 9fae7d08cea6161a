import { expect, test } from 'vitest';
import { rowsIn } from '../../../../src/watch/entry-codec.ts';
import { keyOf, type RevisionPart, readWatchMessage } from '../../../../src/watch/messages.ts';
import { RevisionMerger } from '../../../../src/watch/revision-merger.ts';
import { type TestEvent, watchResponse } from './kit.ts';

/** Formats revisions and their keys as "5: a b-, 6: c", where a minus marks a delete. */
function describeParts(parts: readonly RevisionPart[]): string {
  return parts
    .map(({ revision, bytes }) => {
      const keys = [...rowsIn(bytes)].map(row => keyOf(row.bytes) + (row.isPut ? '' : '-'));
      return `${revision}: ${keys.join(' ')}`;
    })
    .join(', ');
}

function partsOf(
  ...events: readonly (readonly [key: string, revision: number])[]
): readonly RevisionPart[] {
  return readWatchMessage(watchResponse(events.map(([key, revision]) => put(key, revision)))).parts;
}

function put(key: string, revision: number): TestEvent {
  return { key, revision, version: 1 };
}

test('splits a message into one part per revision', () => {
  const message = readWatchMessage(
    watchResponse([put('a', 5), { key: 'b', revision: 5, version: 0 }, put('c', 6)]),
  );
  expect(describeParts(message.parts)).toBe('5: a b-, 6: c');
  expect(message.header).toEqual({ clusterId: 1n, memberId: 2n, revision: 1_000 });
});

test('decodes the created and canceled fields of a watch response', () => {
  const bytes = watchResponse([], { canceled: true, compact_revision: 77, cancel_reason: 'gone' });
  const message = readWatchMessage(bytes);
  expect(message).toMatchObject({ isCanceled: true, compactRevision: 77, cancelReason: 'gone' });
  expect(readWatchMessage(watchResponse([], { created: true })).isCreated).toBe(true);
});

test('rejects a message whose revisions decrease', () => {
  expect(() => readWatchMessage(watchResponse([put('a', 6), put('b', 5)]))).toThrow('after 6');
});

test('a fragment is refused, since none was requested', () => {
  const fragment = watchResponse([put('a', 5)], { fragment: true });
  expect(() => readWatchMessage(fragment)).toThrow('unexpected fragmented');
});

test('events up to a revision that a read has covered are dropped', () => {
  const merger = new RevisionMerger(1, 4);
  merger.skipTo(0, 7);
  merger.add(0, partsOf(['a', 6], ['b', 8]));
  expect(merger.release()).toMatchObject({ complete: [{ revision: 8 }], late: [] });
});

test('holds back a revision until the watch of every range has reached it', () => {
  const merger = new RevisionMerger(2, 4);
  merger.add(1, partsOf(['q', 5], ['q', 7]));
  expect(describeParts(merger.release().complete)).toBe('');
  expect(merger.lanesBehind(merger.highest)).toEqual([0]);
  merger.add(0, partsOf(['p', 5]));
  expect(describeParts(merger.release().complete)).toBe('5: p q');
  merger.add(0, [], 9);
  expect(describeParts(merger.release().complete)).toBe('7: q');
  expect(merger.released).toBe(7);
});

test('returns events that arrive after their revision was released as late', () => {
  const merger = new RevisionMerger(2, 4);
  merger.add(0, partsOf(['p', 5]));
  expect(describeParts(merger.release(merger.highest).complete)).toBe('5: p');
  merger.add(1, partsOf(['q', 5], ['q', 6]));
  const { complete, late } = merger.release(merger.highest);
  expect([describeParts(complete), describeParts(late)]).toEqual(['6: q', '5: q']);
});

test('revisions that are sent again are dropped', () => {
  const merger = new RevisionMerger(1, 4);
  merger.add(0, partsOf(['a', 5], ['b', 6]));
  merger.release();
  merger.add(0, partsOf(['a', 5], ['b', 6], ['c', 7]));
  expect(describeParts(merger.release().complete)).toBe('7: c');
});
