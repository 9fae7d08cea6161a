// @module-tag nightly
// @module-tag drill

import { expect, test } from 'vitest';
import { runCommand } from '../kit/run-command.ts';

test.each(['mirror', 'replica'])(
  'the demo of %s mode ends with a failover that its client survives',
  { timeout: 600_000 },
  async mode => {
    const args = ['--import=tsx', 'scripts/demo.ts', `--mode=${mode}`];
    expect(await runCommand(process.execPath, args)).toMatch(/undone:.*failed over:/s);
  },
);
