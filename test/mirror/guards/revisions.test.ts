import { describe, expect, test } from 'vitest';
import { judgeRevisions } from '../../../src/mirror/guards/revisions.ts';

describe('revisions of both sides', () => {
  test.each([
    ['a new standby of an old source', 50_000_000, 3, 'low'],
    ['equal: the next one is given out twice', 7, 7, 'low'],
    ['a standby that was written to more than the source', 7, 50_000_000, 'overtaken'],
    ['one that was born high', 50_000_000, 1_000_000_000_000, 'high'],
    ['its source after a way back, with a new standby', 1_000_050_000_000, 3, 'low'],
  ])('%s', (_, source, destination, state) => {
    expect(judgeRevisions(source, destination).state).toBe(state);
  });

  test('who is concerned is said only where somebody is', () => {
    expect(judgeRevisions(1_000, 3).text).toMatch(
      /^the destination's revision, 3, is not above the source's, 1,000: .*Kubernetes.*Dubbo/,
    );
    expect(judgeRevisions(1_000, 2e12).text).toMatch(/far above the source's, 1,000$/);
  });
});
