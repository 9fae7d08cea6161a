/** Defined by scripts/bundle.mjs, so it does not exist when the sources run unbundled. */
declare const BUILD_COMMIT: string | undefined;

/** A test checks that this matches package.json. */
export const VERSION = '0.7.0';

/** The abbreviated commit of this build, followed by `-dirty` if it had uncommitted changes. */
export const COMMIT: string = typeof BUILD_COMMIT === 'string' ? BUILD_COMMIT : 'unknown';
