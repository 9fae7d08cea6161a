import type { longTest } from '../kit/long.ts';

/** Defines a test for each release. */
export function testFrom(
  releases: Readonly<Record<string, typeof longTest>>,
  title: string,
  body: (release: string) => Promise<void>,
): void {
  for (const [release, define] of Object.entries(releases))
    define(`${release}, ${title}`, () => body(release));
}
