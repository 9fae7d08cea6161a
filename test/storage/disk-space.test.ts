import { tmpdir } from 'node:os';
import { expect, test } from 'vitest';
import { diskSpaceShortage } from '../../src/base/util/files.ts';

const HUGE = 2 ** 60;

test('a shortage names the size of the file only if there is one', async () => {
  expect(await diskSpaceShortage(tmpdir(), 1024, HUGE)).toContain('need 1.0 KiB plus a reserve of');
  expect(await diskSpaceShortage(tmpdir(), 0, HUGE)).toContain('free, need a reserve of');
});
