import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = dirname(dirname(dirname(fileURLToPath(import.meta.url))));

/** The program's entry point, unless a test has replaced it (test-bundle.ts). */
export function mainFile(): string {
  return process.env.TEST_PROGRAM ?? join(ROOT, 'dist', 'cli', 'main.js');
}

export const MAIN = mainFile();
