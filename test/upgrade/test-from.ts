import { test } from 'vitest';
import { firstRelease, nightlyTest } from '../kit/nightly.ts';

/** Defines a test for the first release, and in the nightly run for each. */
export function testFrom(
  releases: readonly string[],
  title: string,
  body: (release: string) => Promise<void>,
): void {
  for (const release of firstRelease(releases)) test(`${release}, ${title}`, () => body(release));
}

/** Defines a test for each release, which only the nightly run includes. */
export function nightlyTestFrom(
  releases: readonly string[],
  title: string,
  body: (release: string) => Promise<void>,
): void {
  for (const release of releases)
    nightlyTest('other-release')(`${release}, ${title}`, () => body(release));
}
