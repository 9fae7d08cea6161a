import { describe, expect, test } from 'vitest';
import { compareRevisions } from '../../../src/mirror/guards/revisions.ts';

describe('comparing source and destination revisions', () => {
  test.each([
    ['a new standby of an old source is low', 50_000_000, 3, 'low'],
    ['an equal revision is low, because the next one would be issued twice', 7, 7, 'low'],
    [
      'a standby with more writes than the source is ahead only until it is overtaken',
      7,
      50_000_000,
      'overtaken',
    ],
    [
      'a standby that was created with a high revision is high',
      50_000_000,
      1_000_000_000_000,
      'high',
    ],
    ['a new standby of a source that has failed back is low', 1_000_050_000_000, 3, 'low'],
  ])('%s', (_, source, destination, state) => {
    expect(compareRevisions(source, destination).state).toBe(state);
  });

  test('names the affected clients only if the revision is too low', () => {
    expect(compareRevisions(1_000, 3).text).toMatch(
      /^the standby's revision \(3\) is not above the primary's \(1,000\): .*Kubernetes/,
    );
    expect(compareRevisions(1_000, 2e12).text).toMatch(/far above the primary's \(1,000\)$/);
  });
});
