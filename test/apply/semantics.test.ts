import { describe, expect, test } from 'vitest';
import { representativeReleases, semanticsOf, sourceProfile } from '../../src/apply/semantics.ts';
import { MINOR_VERSIONS } from '../../src/base/model/versions.ts';
import type { Semantics } from '../../src/apply/types.ts';

/**
 * For each switch: a version before it changed, the first version after, and its value in that
 * version.
 */
const CHANGES: readonly (readonly [keyof Semantics, before: string, from: string, boolean])[] = [
  ['stripTopLevelRanges', '3.6.99', '3.7.0', false],
  ['alarmReplacesApplier', '3.5.99', '3.6.0', false],
  ['alarmDropsAuth', '3.4.99', '3.5.36', false],
  ['alarmDropsAuth', '3.5.35', '3.5.36', false],
  ['alarmDropsAuth', '3.5.35', '3.6.0', false],
  ['nestedTxnAuth', '3.4.41', '3.4.42', true],
  ['nestedTxnAuth', '3.5.27', '3.5.28', true],
  ['nestedTxnAuth', '3.6.8', '3.6.9', true],
  ['putInTxnAuth', '3.4.43', '3.4.44', true],
  ['putInTxnAuth', '3.5.29', '3.5.30', true],
  ['putInTxnAuth', '3.6.10', '3.6.11', true],
  ['putInTxnAuth', '3.6.10', '3.7.0', true],
  ['adminLeaseShortcut', '3.4.26', '3.4.27', true],
  ['adminLeaseShortcut', '3.5.9', '3.5.10', true],
  ['adminLeaseShortcut', '3.5.9', '3.6.0', true],
  ['invalidPermissionRefused', '3.4.24', '3.4.25', true],
  ['invalidPermissionRefused', '3.5.7', '3.5.8', true],
  ['invalidPermissionRefused', '3.5.7', '3.6.0', true],
  ['nospaceCountsNestedPuts', '3.4.99', '3.5.33', true],
  ['nospaceCountsNestedPuts', '3.5.32', '3.5.33', true],
  ['nospaceCountsNestedPuts', '3.6.13', '3.6.14', true],
  ['nospaceCountsNestedPuts', '3.7.0', '3.7.1', true],
  ['storesNoneAlarm', '3.4.99', '3.5.0', false],
  ['updateNodeKeepsLearner', '3.4.99', '3.5.31', true],
  ['updateNodeKeepsLearner', '3.5.30', '3.5.31', true],
  ['updateNodeKeepsLearner', '3.6.11', '3.6.12', true],
  ['updateNodeKeepsLearner', '3.6.11', '3.7.0', true],
  ['authStatusNeedsAdmin', '3.6.99', '3.7.0', false],
  ['plaintextPasswords', '3.4.99', '3.5.0', false],
  ['longPasswordRefused', '3.4.27', '3.4.28', true],
  ['longPasswordRefused', '3.5.9', '3.5.10', true],
  ['v2Requests', '3.6.99', '3.7.0', false],
  ['v2Requests', '3.7.3', '3.7.4', true],
];

describe('semanticsOf', () => {
  test.each(CHANGES)('%s differs between %s and %s', (name, before, from, value) => {
    expect(semanticsOf(before)[name]).toBe(!value);
    expect(semanticsOf(from)[name]).toBe(value);
  });

  test('ignores version suffixes, and treats unknown minor versions as the nearest known one', () => {
    expect(semanticsOf('3.5.30-rc.1')).toEqual(semanticsOf('3.5.30'));
    expect(semanticsOf('3.8.0')).toEqual(semanticsOf('3.7.99'));
    expect(semanticsOf('4.0.0')).toEqual(semanticsOf('3.7.99'));
    expect(semanticsOf('3.3.10')).toEqual(semanticsOf('3.4.0'));
  });
});

test.each(MINOR_VERSIONS)(
  'the representative releases cover the semantics of every patch of %s',
  minorVersion => {
    const releases = representativeReleases([`${minorVersion}.0`]).map(semanticsOf);
    for (let patch = 0; patch < 60; patch += 1) {
      expect(releases).toContainEqual(semanticsOf(`${minorVersion}.${patch}`));
    }
    expect(representativeReleases(['', '3.0.0', '3.8.1'])).toEqual([]);
  },
);

describe('sourceProfile', () => {
  const names = (...versions: string[]): string[] =>
    sourceProfile(versions, 3, 2).readings.map(({ name }) => name);

  test('puts the most common version first, and the newest in a tie', () => {
    expect(names('3.7.1', '3.7.0', '3.7.0')).toEqual(['3.7.0', '3.7.1']);
    expect(names('3.7.0', '3.7.10', '3.7.9')).toEqual(['3.7.10', '3.7.9', '3.7.0']);
  });

  test('allows more than one learner only on 3.6 or later, and only if configured', () => {
    const limits = ['3.4.45', '3.5.30', '3.6.14', '3.7.1'].map(
      version => sourceProfile([version], 3, 2, 4).readings[0]?.semantics.maxLearners,
    );
    expect(limits).toEqual([1, 1, 4, 4]);
    expect(sourceProfile(['3.7.1'], 3, 2).readings[0]?.semantics.maxLearners).toBe(1);
  });

  test.each([
    ['3.4.23', ['1.19', '1.20', '1.18']],
    ['3.4.24', ['1.18', '1.20', '1.19']],
    ['3.4.27', ['1.19', '1.20']],
    ['3.4.28', ['1.20', '1.19']],
    ['3.5.7', ['1.18', '1.20', '1.19']],
    ['3.5.9', ['1.19', '1.20']],
    ['3.5.10', ['1.20', '1.19']],
    ['3.6.14', ['1.20']],
  ])('allows for each Go version that a release may be built with: %s', (version, expected) => {
    const { readings } = sourceProfile([version], 3, 2);
    expect([...new Set(readings.map(({ semantics }) => semantics.goVersion))]).toEqual(expected);
  });

  test('NEWEST_KNOWN_RELEASES covers every minor version when no version is known', () => {
    const { readings } = sourceProfile([], 3, 2);
    expect(new Set(readings.map(({ name }) => name.slice(0, 3)))).toEqual(new Set(MINOR_VERSIONS));
  });
});
