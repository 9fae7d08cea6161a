// `npm run package`: replaces release/ with a tarball, a deb and an rpm for each architecture.
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { buildRelease } from './build.ts';
import { ROOT } from './tree.ts';

const RELEASE = join(ROOT, 'release');

try {
  // Rejects any argument.
  parseArgs({});
  await buildRelease(RELEASE);
  for (const name of await readdir(RELEASE)) console.log(`release/${name}`);
} catch (error) {
  console.error(`packaging failed: ${error instanceof Error ? error.message : error}`);
  process.exitCode = 1;
}
