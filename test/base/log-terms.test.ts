import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { LogTerms } from '../../src/base/model/log-terms.ts';

/** A model of `LogTerms` as a plain list. The first element is the base. */
type PlainLog = { index: number; term: number }[];

/** A port of findConflictByTerm from raft's log.go, which walks back one entry at a time. */
function findConflictByTerm(log: PlainLog, from: number, term: number): number {
  const first = log[0]?.index ?? 0;
  for (let index = from; index > first; index -= 1) {
    const entry = log.find(position => position.index === index);
    if (entry === undefined) throw new Error('index is past the end of the log');
    if (entry.term <= term) return index;
  }
  return first;
}

const base = fc.record({ index: fc.nat(5), term: fc.nat(2) });
/** The term increment for each entry. */
const growth = fc.array(fc.constantFrom(0, 0, 0, 1, 2), { maxLength: 12 });

function buildLogs(start: { index: number; term: number }, increments: readonly number[]) {
  const terms = new LogTerms(start);
  const plain: PlainLog = [start];
  for (const increment of increments) {
    const term = terms.lastTerm + increment;
    terms.push(term);
    plain.push({ index: terms.lastIndex, term });
  }
  return { terms, plain };
}

/** Returns everything observable about `terms`, including the term one index past each end. */
function observe(terms: LogTerms): (number | undefined)[] {
  const { base, lastIndex, lastTerm } = terms;
  const all: (number | undefined)[] = [base.index, base.term, lastIndex, lastTerm];
  for (let index = base.index - 1; index <= lastIndex + 1; index += 1)
    all.push(terms.termAt(index));
  return all;
}

function expected(plain: PlainLog): (number | undefined)[] {
  const [first, last] = [plain[0], plain.at(-1)];
  const terms = plain.map(({ term }) => term);
  return [first?.index, first?.term, last?.index, last?.term, undefined, ...terms, undefined];
}

describe('LogTerms', () => {
  test("gives the same rejection hint as raft, if the leader's log contains the base", async () => {
    await fc.assert(
      fc.property(base, growth, fc.nat(20), fc.nat(20), (start, increments, ahead, above) => {
        const { terms, plain } = buildLogs(start, increments);
        const [index, term] = [start.index + ahead, start.term + above];
        const hint = findConflictByTerm(plain, Math.min(index, terms.lastIndex), term);
        expect(terms.lastIndexWithTermAtMost(index, term)).toBe(hint);
      }),
      { numRuns: 1_000 },
    );
  });

  test('matches a plain list after any sequence of push, truncate and trim', async () => {
    const change = fc.oneof(
      fc.record({ kind: fc.constant('push' as const), by: fc.constantFrom(0, 0, 1, 2) }),
      fc.record({ kind: fc.constantFrom('truncate' as const, 'trim' as const), by: fc.nat(8) }),
    );
    await fc.assert(
      fc.property(base, fc.array(change, { maxLength: 30 }), (start, changes) => {
        const terms = new LogTerms(start);
        let plain: PlainLog = [start];
        for (const { kind, by } of changes) {
          const at = (plain[0]?.index ?? 0) + by;
          if (kind === 'push') {
            terms.push(terms.lastTerm + by);
            plain.push({ index: terms.lastIndex, term: terms.lastTerm });
          } else if (kind === 'truncate') {
            terms.truncate(at);
            plain = plain.filter(({ index }) => index <= at);
          } else if (at <= terms.lastIndex) {
            terms.trim(at);
            plain = plain.filter(({ index }) => index >= at);
          }
          expect(observe(terms)).toEqual(expected(plain));
          expect(observe(terms.clone())).toEqual(expected(plain));
        }
      }),
      { numRuns: 300 },
    );
  });
});
