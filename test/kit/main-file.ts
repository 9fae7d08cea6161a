import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = dirname(dirname(dirname(fileURLToPath(import.meta.url))));

/**
 * The program's entry point: this run's bundle from joined-program.ts if there is one, or else the
 * compiled file.
 */
export function mainFile(): string {
  return process.env.JOINED_PROGRAM ?? join(ROOT, 'dist', 'cli', 'main.js');
}

export const MAIN = mainFile();
