// @module-tag nightly
// @module-tag drill
// @module-tag sites

import { expect, test } from 'vitest';
import { Guide } from '../kit/guide.ts';
import { CAN_FAIL_OVER } from './example.ts';
import { ANSWERS, HEADLINE, PROMOTED } from './excerpts.ts';
import { logIn } from './login.ts';

// Nothing happens between the blocks, so that the tutorial works when it is pasted.
test('the commands of the tutorial do what it says', async () => {
  const guide = new Guide('1-learn/tutorial.md');
  const shell = await logIn();
  await guide.run('clusters', shell);
  await guide.run('data', shell);
  expect(await guide.run('init', shell, { excerpt: /^(Wrote|Preflight| +Replica mode)/ })).toMatch(
    /replica mode/i,
  );
  await guide.run('start', shell);
  expect(await guide.run('status', shell, ANSWERS)).toMatch(CAN_FAIL_OVER);
  expect(await guide.run('copy', shell)).toBe('/config/color\nblue\n');
  await guide.run('gateway', shell);

  expect(await guide.run('mistake', shell)).toContain('revision 5');
  expect(await guide.run('undo', shell)).toContain('/config/color\nblue\n/config/size\nlarge\n');

  expect(await guide.run('rehearse', shell, HEADLINE)).toContain('/config/color\nblue\n');
  expect(await guide.run('end-rehearsal', shell, HEADLINE)).toContain('/config/color\nblue\n');

  expect(await guide.run('refusal', shell, { exitCode: 3 })).toContain('--accept-loss');
  await guide.run('failover', shell, PROMOTED);
  expect(await guide.run('after-failover', shell)).toContain(
    'attached keys([/services/web/10.0.0.7:80])',
  );

  expect(await guide.run('failback', shell, HEADLINE)).toContain('/config/color\ngreen\n');
  const swapped = await guide.run('switchover', shell, { excerpt: /^(Switchover|Primary) / });
  expect(swapped).toMatch(/^Primary +east/m);

  await guide.run('clean-up', shell);
  expect(await shell.run('ls -A')).toBe('');
  guide.finish();
}, 600_000);
