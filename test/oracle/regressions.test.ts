import { describe, expect, test } from 'vitest';
import { contentsOfModel } from './compare-model.ts';
import { MemberModel } from './member-model.ts';
import { loadRegressions, plainJson } from './regression.ts';

describe('stored runs of real members', () => {
  const regressions = loadRegressions();

  test('at least one run is stored', () => {
    expect(regressions.length).toBeGreaterThan(0);
  });

  test.each(regressions)('$name: $expected.about', ({ entries, expected }) => {
    const { version, memberId, voters } = expected;
    const model = new MemberModel(BigInt(`0x${memberId}`), version, voters);
    for (const entry of entries) model.apply(entry);
    // Round-trip through JSON, like the stored contents, to drop undefined fields.
    const predicted: unknown = JSON.parse(
      JSON.stringify(plainJson(contentsOfModel(model, version))),
    );
    expect(predicted).toEqual(expected.contents);
    expect(model.unflagged).toEqual([]);
  });
});
