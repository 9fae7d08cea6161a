// Fails a test file if a process that it started has leaked a file handle.
import { randomUUID } from 'node:crypto';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll } from 'vitest';
import { reportingLeaks } from './leaks.ts';
import { MAIN } from './main-file.ts';

const report = join(tmpdir(), `leaks-${randomUUID()}`);
Object.assign(process.env, reportingLeaks(report, dirname(dirname(MAIN))));

afterAll(() => {
  if (!existsSync(report)) return;
  const leaks = readFileSync(report, 'utf8');
  rmSync(report);
  throw new Error(`the program leaked a file handle:\n${leaks}`);
});
