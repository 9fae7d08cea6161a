import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';

const AT_END = new URL('./at-end.ts', import.meta.url).href;

/**
 * A script that receives a second signal during clean-up, as it would from a test runner that times
 * out.
 */
const STOPPED_TWICE = `
  const { writeSync } = await import('node:fs');
  const { runOnExit } = await import('${AT_END}');
  runOnExit(() => {
    process.kill(process.pid, 'SIGTERM');
    writeSync(1, 'cleaned up');
  });
  setInterval(() => undefined, 1_000);
  process.kill(process.pid, 'SIGTERM');
`;

test('a second SIGTERM does not interrupt the clean-up', () => {
  const args = ['--import=tsx', '--input-type=module', `--eval=${STOPPED_TWICE}`];
  const { stdout, stderr, signal } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  expect(stdout, stderr).toBe('cleaned up');
  expect(signal).toBe('SIGKILL');
});
