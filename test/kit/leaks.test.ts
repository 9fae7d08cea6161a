import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { reportingLeaks } from './leaks.ts';

const PROGRAM = `
  import { open } from 'node:fs/promises';
  async function leak() { await open('leaked', 'w'); }
  await leak();
  await (await open('closed', 'w')).close();
  globalThis.inUse = await open('in-use', 'w');
`;

test('a file handle is reported only if it is open and unreachable', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'leaks-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  writeFileSync(join(cwd, 'program.mjs'), PROGRAM);
  spawnSync(process.execPath, ['program.mjs'], { cwd, env: reportingLeaks('report', cwd) });
  const report = readFileSync(join(cwd, 'report'), 'utf8');
  expect(report.match(/\S+ was never closed/g)).toEqual(['leaked was never closed']);
  expect(report).toContain('at leak (');
});
