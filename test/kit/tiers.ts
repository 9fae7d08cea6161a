/*
 * A test file declares its tier in a comment at its top: see "Run the tests" in CONTRIBUTING.md.
 * The comment is a Vitest module tag. It is also read here, so that a run does not even load the
 * files of other tiers, which would fetch their etcd releases.
 */

export const TIERS = ['quick', 'ci', 'nightly'] as const;
export type Tier = (typeof TIERS)[number];

/** Nothing else keeps a test out of CI. A nightly file has one of these as a module tag. */
export const NIGHTLY_REASONS = [
  'other-release',
  'large-size',
  'foreign-program',
  'drill',
  'more-seeds',
  'variant',
] as const;
export type NightlyReason = (typeof NIGHTLY_REASONS)[number];

export const DATA_SAFETY = 'data-safety';

/** The tier that is running. Undefined if Vitest was started directly, as for a single file. */
export const TIER: Tier | undefined = parseTier(process.env.TEST_TIER);

/** Tests use nightly.ts instead, which asks for a reason. */
export const IS_NIGHTLY: boolean = TIER === 'nightly';

function parseTier(text: string | undefined): Tier | undefined {
  const tier = TIERS.find(each => each === text);
  if (text && tier === undefined) throw new Error(`TEST_TIER must be one of ${TIERS.join(', ')}`);
  return tier;
}

export function startsServers(file: string): boolean {
  return file.endsWith('.etcd.test.ts');
}

export function tagsOf(text: string): readonly (string | undefined)[] {
  return [...text.matchAll(/^\/\/ @module-tag (\S+)$/gm)].map(([, tag]) => tag);
}

/** A file that declares no tier is quick, unless it starts servers. Then it has to choose. */
export function tierOf(file: string, text: string): Tier {
  const tags = tagsOf(text);
  const [tier, other] = TIERS.filter(each => tags.includes(each));
  if (tier === 'nightly' && !NIGHTLY_REASONS.some(reason => tags.includes(reason)))
    throw new Error(
      `${file} is nightly, so it needs one of the tags ${NIGHTLY_REASONS.join(', ')}`,
    );
  if (tier === 'nightly' && tags.includes(DATA_SAFETY))
    throw new Error(`${file} has the tag ${DATA_SAFETY}, so it must run in CI`);
  if (other === undefined && (tier !== undefined || !startsServers(file))) return tier ?? 'quick';
  throw new Error(`${file} must have exactly one of the module tags ${TIERS.join(', ')}`);
}
