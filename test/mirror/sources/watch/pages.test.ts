// @module-tag ci

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { atNight } from '../../../kit/nightly.ts';

const KEYS = atNight('large-size', 10_000_000) ?? 500_000;

test('keeps memory bounded during an initial copy of many keys', async () => {
  const tsx = join(import.meta.dirname, '../../../..', 'node_modules', '.bin', 'tsx');
  const program = join(import.meta.dirname, 'copy-pages.ts');
  const { stdout } = await promisify(execFile)(tsx, [program, String(KEYS)]);
  const { rows, peakMb } = JSON.parse(stdout) as { rows: number; peakMb: number };
  expect(rows).toBe(KEYS);
  expect(peakMb).toBeLessThan(300);
}, 600_000);
