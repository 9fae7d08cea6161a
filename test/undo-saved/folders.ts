import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';

/** A line of changes.jsonl: a put, or without a value a delete. */
export function line(key: string, value?: string, fields: object = {}): string {
  const change =
    value === undefined
      ? { type: 'delete' }
      : { type: 'put', value_base64: btoa(value), lease: '0' };
  return `${JSON.stringify({ revision: 0, key, key_base64: btoa(key), ...change, ...fields })}\n`;
}

/** Writes a save as docs/3-operate/maintenance.md describes it, and returns its folder. */
export function writeSave(summary: object, lines?: readonly string[], name = 'saved'): string {
  const parent = mkdtempSync(join(tmpdir(), 'etcd-syncer-save-'));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const folder = join(parent, name);
  mkdirSync(folder);
  const fields = { format: 1, common_revision: 1, revision: 1, changes: lines?.length ?? 0 };
  writeFileSync(join(folder, 'summary.json'), JSON.stringify({ ...fields, ...summary }));
  if (lines !== undefined) writeFileSync(join(folder, 'changes.jsonl'), lines.join(''));
  return folder;
}
