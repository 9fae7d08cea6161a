import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { encodeAddition } from '../../../src/etcd/wire/conf-change.ts';
import { EntryType } from '../../../src/etcd/wire/types.ts';
import { encodeRemoval } from '../../../src/replica/core/leadership-transfer.ts';
import { LogMap } from '../../../src/replica/core/log-map.ts';
import {
  encodeLearnerPromotion,
  isAddedBy,
  withChangesUpTo,
} from '../../../src/replica/core/member-change.ts';
import {
  leadershipOf,
  nextLeadership,
  TERMS_PER_LEADERSHIP,
} from '../../../src/replica/core/terms.ts';

interface Entry {
  readonly term: number;
  readonly what: string;
}

/**
 * Generates a log's history. Each part has some source entries, then injected entries in a new
 * term.
 */
const histories = fc.array(fc.record({ source: fc.nat(6), own: fc.integer({ min: 1, max: 3 }) }), {
  maxLength: 8,
});

/** Builds the log twice: as a plain list of all entries after index 100, and as a `LogMap`. */
function build(parts: readonly { source: number; own: number }[]) {
  const list: Entry[] = [];
  let places = LogMap.afterSnapshot({ index: 100, term: 7 }, 40);
  let source = 40;
  let number = 1;
  const follow = (count: number): void => {
    for (let i = 0; i < count; i += 1) {
      source += 1;
      list.push({ term: places.lastTerm, what: `source ${source}` });
    }
  };
  for (const part of parts) {
    follow(part.source);
    const own = Array.from({ length: part.own }, (_, i) => Uint8Array.of(number + i));
    number += part.own;
    places = places.with(places.next(places.lastTerm + 2, own, source));
    for (const data of own) list.push({ term: places.lastTerm, what: `own ${data[0]}` });
  }
  follow(3);
  return { list, places, source };
}

function read(places: LogMap, logIndex: number): Entry | undefined {
  const run = places.runAt(logIndex);
  if (run === undefined) return undefined;
  const what = run.kind === 'own' ? `own ${run.data[0]?.[0]}` : `source ${run.from}`;
  return { term: run.term, what };
}

describe('places', () => {
  test('the map agrees with a plain list of all entries', async () => {
    await fc.assert(
      fc.property(histories, parts => {
        const { list, places, source } = build(parts);
        expect(places.end(source)).toBe(100 + list.length);
        for (const [i, entry] of list.entries()) {
          const logIndex = 101 + i;
          expect(read(places, logIndex)).toEqual(entry);
          expect(places.termAt(logIndex)).toBe(entry.term);
          const before = list.slice(0, i + 1).filter(({ what }) => what.startsWith('source'));
          expect(places.sourceAt(logIndex)).toBe(40 + before.length);
          if (entry.what === `source ${places.sourceAt(logIndex)}`) {
            const position = { index: logIndex, term: entry.term };
            expect(places.positionOf(places.sourceAt(logIndex))).toEqual(position);
          }
        }
        expect(places.runAt(100)).toBeUndefined();
        expect(places.termAt(99)).toBeUndefined();
        expect(places.positionOf(39)).toBeUndefined();
        expect(places.positionOf(40)).toEqual({ index: 100, term: 7 });
      }),
    );
  });

  test('a run ends where another term begins', () => {
    const { places } = build([
      { source: 4, own: 2 },
      { source: 0, own: 1 },
    ]);
    expect(places.runAt(102)).toEqual({ kind: 'source', term: 7, from: 42, count: 3 });
    expect(places.runAt(106)).toMatchObject({ kind: 'own', data: [Uint8Array.of(2)] });
  });

  test('trimming does not change the entries that remain', async () => {
    await fc.assert(
      fc.property(histories, fc.nat(40), (parts, at) => {
        const { list, places } = build(parts);
        const kept = Math.min(100 + at, 100 + list.length);
        const trimmed = places.trimmed(kept);
        expect(trimmed.base.index).toBeLessThanOrEqual(kept);
        for (let logIndex = kept; logIndex <= 100 + list.length; logIndex += 1) {
          expect(trimmed.termAt(logIndex)).toBe(places.termAt(logIndex));
          if (logIndex > kept) expect(read(trimmed, logIndex)).toEqual(read(places, logIndex));
        }
      }),
    );
  });

  test('finds the last index at or below a term, as a follower does', () => {
    const { list, places } = build([
      { source: 3, own: 1 },
      { source: 2, own: 2 },
    ]);
    for (let term = 6; term < 14; term += 1) {
      const at = list.findLastIndex(entry => entry.term <= term);
      const expected = at >= 0 ? 101 + at : term >= 7 ? 100 : undefined;
      expect(places.lastWithTermAtMost(100 + list.length, term)).toBe(expected);
    }
  });

  test('a term is not used twice', () => {
    const { places, source } = build([{ source: 1, own: 1 }]);
    expect(() => places.next(places.lastTerm, [], source)).toThrow(RangeError);
  });
});

describe('terms', () => {
  test('a new leadership starts above all known terms, in a range of terms of its own', async () => {
    await fc.assert(
      fc.property(
        fc.nat(2 ** 31),
        fc.double({ min: 0, max: 0.999, noNaN: true }),
        (highestTerm, random) => {
          const term = nextLeadership(highestTerm, random);
          expect(term % TERMS_PER_LEADERSHIP).toBe(0);
          expect(leadershipOf(term)).toBeGreaterThan(leadershipOf(highestTerm));
        },
      ),
    );
  });

  test('terms are capped below the highest that a standby member accepts', () => {
    expect(() => nextLeadership(2 ** 48 - 1, 0)).toThrow(RangeError);
  });
});

test('the log shows a new member from its addition until its removal', () => {
  const peerUrls = ['http://127.0.0.1:2380'];
  const member = { id: 5n, name: '', peerUrls, clientUrls: [], isLearner: true };
  const append = (log: LogMap, data: Uint8Array): LogMap =>
    log.with(log.next(log.lastTerm + 1, [data], 40, EntryType.ConfChange));
  const added = append(
    LogMap.afterSnapshot({ index: 100, term: 7 }, 40),
    encodeAddition(member, 1n),
  );
  expect(isAddedBy(added.changes, 5n)).toBe(true);
  expect(isAddedBy(added.changes, 6n)).toBe(false);
  expect(isAddedBy(append(added, encodeRemoval(5n, 2n)).changes, 5n)).toBe(false);
});

test("a snapshot's list has the changes up to its index, also those of an earlier session", () => {
  const peerUrls = ['http://127.0.0.1:2380'];
  const learner = { id: 5n, name: '', peerUrls, clientUrls: [], isLearner: true };
  const voter = { ...learner, isLearner: false };
  const own = [encodeAddition(learner, 1n), encodeLearnerPromotion(5n, 2n), encodeRemoval(5n, 3n)];
  const log = LogMap.afterSnapshot({ index: 100, term: 7 }, 40);
  const { changes } = new LogMap(log.with(log.next(8, own, 40, EntryType.ConfChange)).record);
  const lists = [100, 101, 102, 103].map(index => withChangesUpTo([], changes, index));
  expect(lists).toEqual([[], [learner], [voter], []]);
  expect(withChangesUpTo([voter], changes, 101)).toEqual([voter]);
});
