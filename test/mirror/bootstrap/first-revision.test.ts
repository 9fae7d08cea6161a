import { describe, expect, test } from 'vitest';
import { firstRevision } from '../../../src/mirror/guards/revisions.ts';

describe('the first revision of a new standby', () => {
  test.each([
    [1, 2e12],
    [50_000_000, 2e12],
    [1e12, 2e12],
    // A source that began as a standby itself.
    [2e12 + 5, 4e12],
  ])('defaults to a round number far above source revision %i', (source, first) => {
    expect(firstRevision(source, undefined)).toBe(first);
  });

  test('can be set to any revision that the source has not yet issued', () => {
    expect(firstRevision(5, 6)).toBe(6);
    expect(() => firstRevision(5, 5)).toThrow("must be above the primary's revision (5)");
    expect(() => firstRevision(5, 1e14 + 1)).toThrow('at most 100000000000000');
  });
});
