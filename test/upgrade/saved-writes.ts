// Reads the writes that were saved before a cluster was overwritten.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Sample } from './sample.ts';

/** Returns the values that a failback or an undo has saved, in order. */
export function savedValues(sample: Sample): string[] {
  const folders = readdirSync(sample.dataDir()).filter(name => name.startsWith('failback-'));
  expect(folders).toHaveLength(1);
  return valuesIn(join(sample.dataDir(), ...folders, 'changes.jsonl'));
}

export function valuesIn(file: string): string[] {
  const lines = readFileSync(file, 'utf8').trim().split('\n');
  return lines.map(line => atob(JSON.parse(line).value_base64));
}
