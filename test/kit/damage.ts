import { readFileSync, writeFileSync } from 'node:fs';

/** Replaces a text in a database in place, as a faulty disk would. */
export function replaceInFile(path: string, text: string, replacement: string): void {
  const before = readFileSync(path, 'latin1');
  if (!before.includes(text) || text.length !== replacement.length)
    throw new Error(`cannot replace "${text}" in ${path}`);
  writeFileSync(path, before.replaceAll(text, replacement), 'latin1');
}
