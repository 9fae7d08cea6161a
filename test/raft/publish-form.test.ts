import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { type PublishForm, publishForm } from '../../src/raft/publish-form.ts';

/**
 * The form that crashes members of each minor version, as observed on real members. Kept separate
 * from the table in the code under test.
 */
const FATAL_FORMS: Readonly<Record<string, PublishForm | 'none'>> = {
  '3.4': 'attributes',
  '3.5': 'none',
  '3.6': 'none',
  '3.7': 'v2',
};
const MINOR_VERSIONS = Object.keys(FATAL_FORMS);
const INVALID_VERSIONS = [
  undefined,
  '',
  '3.3.27',
  '3.8.0',
  '3.40.1',
  '4.5.0',
  '2.3.8',
  '3.5',
  '3.5.0-rc.1',
  '3.5.30+git',
  ' 3.5.30',
  '3.5.30\n',
  'v3.5.30',
  'not_decided',
] as const;

/** Yields every list of one to four minor versions. */
function* clusters(): Generator<readonly string[]> {
  let lists: readonly (readonly string[])[] = [[]];
  for (let size = 1; size <= 4; size += 1) {
    lists = lists.flatMap(list => MINOR_VERSIONS.map(minorVersion => [...list, minorVersion]));
    yield* lists;
  }
}

function minor(minorVersion: string): number {
  return Number(minorVersion.split('.')[1]);
}

describe('the form of an attributes entry', () => {
  test.each([
    ['3.4', '3.4', 'v2'],
    ['3.5', '3.5', 'attributes'],
    ['3.6', '3.6', 'attributes'],
    ['3.7', '3.7', 'attributes'],
    ['3.4 3.5', '3.4', 'v2'],
    ['3.5 3.4 3.4', '3.4', 'v2'],
    ['3.5 3.6', '3.5', 'attributes'],
    ['3.6 3.7', '3.6', 'attributes'],
    ['3.7 3.7 3.6', '3.6', 'attributes'],
  ])('for members %s with cluster version %s is %s', (minorVersions, cluster, form) => {
    const versions = minorVersions.split(' ').map(minorVersion => `${minorVersion}.30`);
    expect(publishForm(versions, `${cluster}.0`)).toBe(form);
  });

  // Exhaustive: 340 clusters, each with every cluster version below.
  test('is either safe for every member or refused, in any cluster', () => {
    let allowed = 0;
    for (const minorVersions of clusters()) {
      for (const cluster of ['', '3.0', '3.3', ...MINOR_VERSIONS, '3.8']) {
        const version = cluster === '' ? '' : `${cluster}.0`;
        const form = publishForm(
          minorVersions.map(minorVersion => `${minorVersion}.9`),
          version,
        );
        const minors = minorVersions.map(minor);
        const isRegular =
          Math.max(...minors) - Math.min(...minors) <= 1 && cluster === `3.${Math.min(...minors)}`;
        expect(typeof form === 'string', `${minorVersions.join()} ${version}`).toBe(isRegular);
        if (typeof form !== 'string') continue;
        allowed += 1;
        for (const minorVersion of minorVersions) expect(FATAL_FORMS[minorVersion]).not.toBe(form);
        // A member of the cluster version may still rejoin, so the form must be safe for it too.
        expect(FATAL_FORMS[cluster]).not.toBe(form);
      }
    }
    expect(allowed).toBe(countRegularClusters());
  });

  test("is refused if a member's version is unknown, unsupported or malformed", () => {
    for (const invalid of INVALID_VERSIONS) {
      for (const minorVersion of MINOR_VERSIONS) {
        for (const versions of [
          [invalid],
          [invalid, `${minorVersion}.1`],
          [`${minorVersion}.1`, `${minorVersion}.2`, invalid],
        ]) {
          expect(publishForm(versions, `${minorVersion}.0`)).toHaveProperty('refused');
        }
      }
    }
  });

  test('is refused if the cluster version is unsupported or malformed', () => {
    for (const version of [
      ...INVALID_VERSIONS.filter(invalid => invalid !== undefined),
      '3.5.1',
      '3.6.14',
      '3.5.0.0',
    ]) {
      for (const minorVersion of MINOR_VERSIONS) {
        expect(publishForm([`${minorVersion}.1`], version)).toHaveProperty('refused');
      }
    }
    expect(publishForm([], '3.5.0')).toHaveProperty('refused');
  });

  test('does not depend on the order of members, duplicates or patch versions', async () => {
    const version = fc.tuple(fc.constantFrom(...MINOR_VERSIONS), fc.nat(99));
    await fc.assert(
      fc.property(
        fc.array(version, { minLength: 1, maxLength: 7 }),
        fc.constantFrom(...MINOR_VERSIONS),
        (members, cluster) => {
          const versions = members.map(([minorVersion, patch]) => `${minorVersion}.${patch}`);
          const form = publishForm(versions, `${cluster}.0`);
          const shuffled = [...versions, ...versions].reverse();
          const patched = members.map(([minorVersion]) => `${minorVersion}.3`);
          for (const other of [shuffled, patched]) {
            const otherForm = publishForm(other, `${cluster}.0`);
            if (typeof form === 'string') expect(otherForm).toBe(form);
            else expect(otherForm).toHaveProperty('refused');
          }
        },
      ),
    );
  });
});

/** Counts the lists of one to four members that run one minor version or two adjacent ones. */
function countRegularClusters(): number {
  let count = 0;
  for (let size = 1; size <= 4; size += 1) {
    count += MINOR_VERSIONS.length + (MINOR_VERSIONS.length - 1) * (2 ** size - 2);
  }
  return count;
}
