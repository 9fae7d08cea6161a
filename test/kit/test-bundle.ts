import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { bundle } from '../../scripts/bundle.mjs';

const CACHE = join(import.meta.dirname, '../../node_modules/.cache');

/**
 * Bundles a test's own entry point as the program is bundled, for a process that needs access to
 * its modules. Returns the file to run, which is deleted after the test.
 */
export async function bundleForTest(main: string): Promise<string> {
  mkdirSync(CACHE, { recursive: true });
  const folder = mkdtempSync(join(CACHE, 'etcd-syncer-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  writeFileSync(join(folder, 'package.json'), '{"type":"module"}\n');
  return await bundle(folder, main);
}
