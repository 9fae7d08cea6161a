import { test } from 'vitest';
import { IS_NIGHTLY, type NightlyReason } from './tiers.ts';

/* The ways to leave a part of a file to the nightly run. The reason is for the reader. */

/** Returns a `test` that only the nightly run includes. */
export function nightlyTest(_reason: NightlyReason): ReturnType<typeof test.runIf> {
  return test.runIf(IS_NIGHTLY);
}

/** Returns undefined in the other tiers, as in `atNight('large-size', 200_000) ?? 5_000`. */
export function atNight<const T>(_reason: NightlyReason, value: T): T | undefined {
  return IS_NIGHTLY ? value : undefined;
}

/** Only the nightly run has more than the first of these releases. */
export function firstRelease<const Release>(releases: readonly Release[]): readonly Release[] {
  return atNight('other-release', releases) ?? releases.slice(0, 1);
}

/** Only the nightly run has more than the first of these cases of one scenario. */
export function firstVariant<const Variant>(variants: readonly Variant[]): readonly Variant[] {
  return atNight('variant', variants) ?? variants.slice(0, 1);
}
