import { describe, expect, test } from 'vitest';
import { type ClusterView, decidePrimary, unseen } from '../../../src/clusters/primary/decide.ts';
import {
  decodePrimaryRecord,
  encodePrimaryRecord,
  nextEpoch,
  primaryKey,
} from '../../../src/clusters/primary/record.ts';
import { A, at, B, C, follows, names } from './views.ts';

describe('decidePrimary', () => {
  // biome-ignore format: a table
  test.each<[string, ClusterView, ClusterView, string]>([
    ['a new pair', at(A), at(B, follows(A)), 'source'],
    ['a rehearsal without the source', unseen(), at(B, follows(A, 'rehearsing')), 'source'],
    ['an unfinished promotion', at(A), at(B, follows(A, 'promoting'), names(B, A, 1)), 'source'],
    ['a failover', unseen(), at(B, names(B, A, 1)), 'destination'],
    ['a closed record', at(A), at(B, names(B, A, 1, { isOpen: false })), 'destination, closed'],
    ['an old source with an older record', at(A, names(A, B, 2)), at(B, names(B, A, 3)), 'destination'],
    ['a failback, seen at the standby', at(A, follows(B), names(B, A, 1)), unseen(), 'destination'],
    ['a source that is a standby', at(A, follows(B)), unseen(), 'source, closed'],
    ['a primary restored to a rehearsal', at(A, names(B, A, 1)), at(B, follows(A, 'rehearsing')), 'destination, closed'],
    ['a record copied along a chain', at(B, names(B, A, 1)), at(C, follows(B), names(B, A, 1)), 'source'],
    ['a later promotion upstream', at(B, names(B, A, 9)), at(C, names(C, B, 1)), 'destination'],
    ["another source's promotion", at(A), at(B, follows(A), names(B, C, 1)), 'source'],
    ['a primary that follows another source', at(A), at(B, follows(C), names(B, A, 1)), 'destination'],
    ['a promoted clone', at(A), at(A, names(A, A, 1)), 'destination'],
    ["a clone's undo", at(A), at(A, follows(A), names(A, A, 2, { isAtStandby: true })), 'source'],
    ["a clone's copy at the standby", unseen(A), at(A, follows(A), names(A, A, 1)), 'source'],
    ['clones that both claim', at(A, names(A, A, 1)), at(A, names(A, A, 1)), 'conflict'],
    ['two primaries in one epoch', at(A, names(A, B, 1)), at(B, names(B, A, 1)), 'conflict'],
    ['open and closed in one epoch', at(A, names(B, A, 1)), at(B, names(B, A, 1, { isOpen: false })), 'conflict'],
    ['an old source restored under a new ID', at(C, names(A, B, 1)), at(B, names(B, A, 2)), 'conflict'],
    ['a primary restored under a new ID', at(A), at(C, names(B, A, 1)), 'conflict'],
    ['an unreadable record', at(A), { ...at(B), unreadable: [{ primary: A, standby: B }] }, 'conflict'],
    ["another pair's unreadable record", at(A), { ...at(B), unreadable: [{ primary: B, standby: C }] }, 'source'],
  ])('%s', (_, source, destination, expected) => {
    const { primary, isOpen, conflict } = decidePrimary({ source, destination });
    expect(conflict ? 'conflict' : `${primary}${isOpen ? '' : ', closed'}`).toBe(expected);
    if (conflict) expect([primary, isOpen]).toEqual([undefined, false]);
  });

  test('leaves a remembered record only for a higher epoch', () => {
    const remembered = { primary: 'destination', record: names(B, A, 5) } as const;
    const primaryAt = (epoch: number) =>
      decidePrimary({ source: at(A, names(A, B, epoch)), destination: unseen(B) }, remembered)
        .primary;
    expect([4, 5, 6].map(primaryAt)).toEqual(['destination', undefined, 'source']);
  });
});

describe('the format', () => {
  const text = '{"format":1,"epoch":7,"primary":"b","standby":"a","cause":"promotion","open":true}';

  test('is the documented one', () => {
    expect(String(encodePrimaryRecord(names(B, A, 7)))).toBe(text);
    expect(decodePrimaryRecord(Buffer.from(text))).toEqual(names(B, A, 7));
    for (const record of [names(A, B, 1), names(B, A, 1)])
      expect(primaryKey('p/', record)).toBe('p/primary/a-b');
  });

  test('keeps the optional fields, under their documented names', () => {
    const record = names(B, A, 7, { isAtStandby: true, promotedMs: 8, commonRevision: 9 });
    const value = encodePrimaryRecord(record);
    const optional = { at_standby: true, promoted_ms: 8, common_revision: 9 };
    expect(JSON.parse(String(value))).toMatchObject(optional);
    expect(decodePrimaryRecord(value)).toEqual(record);
  });

  test.each(['', text.replace(':1', ':2'), text.replace('7', '9e15'), text.replace('"b"', '"x"')])(
    'rejects %j',
    value => {
      expect(decodePrimaryRecord(Buffer.from(value))).toBeUndefined();
    },
  );

  test('raises the epoch even if the clock is behind', () => {
    expect([nextEpoch(100, undefined, 7), nextEpoch(100, 500, 7)]).toEqual([100, 501]);
  });
});
