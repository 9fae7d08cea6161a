// @module-tag nightly
// @module-tag sites

import { expect, test } from 'vitest';
import { Guide } from '../kit/guide.ts';
import {
  CAN_FAIL_OVER,
  copyFrom,
  putWithLease,
  replicate,
  startExample,
  untilStatus,
  withFlags,
} from './example.ts';
import { ANSWERS } from './excerpts.ts';

test('the commands of the rehearsal guide do what it says', async () => {
  const guide = new Guide('3-operate/rehearsal.md');
  const { primary, standby, syncer } = await startExample();
  await putWithLease(primary, '/locks/billing worker-1');
  await replicate(syncer, 'replica');

  const excerpt = /^(Rehearsal started| +options|The standby is writable|End the)/;
  expect(await guide.run('start', syncer, { excerpt })).toContain('would have waited');
  expect(await guide.run('status', syncer, ANSWERS)).toMatch(/rehears/i);
  expect(await guide.run('test', syncer)).toContain('/config/color\nblue\n');
  await guide.run('revoke', syncer);
  expect(await standby.etcdctl('get /locks/billing')).toBe('');

  await guide.run('end', syncer);
  expect(await guide.run('verify', syncer)).toBe('/config/color\nblue\n/config/size\nlarge\n');
  expect(await standby.etcdctl('get /locks/billing')).toContain('worker-1');
  await untilStatus(syncer, CAN_FAIL_OVER);
  await guide.run('confirm', syncer, { excerpt: /^(Confirmed|Can fail over)/ });

  await syncer.run('etcd-syncer promote --accept-loss');
  const plan = await guide.run('take-back-plan', syncer);
  const id = copyFrom(plan, /(?<=--cluster-id=)\w+/);
  await guide.run('take-back', syncer, {
    ...withFlags({ 'cluster-id': id }),
    excerpt: /^Saved|undone|caught up/,
  });
  await untilStatus(syncer, CAN_FAIL_OVER);
  guide.finish();
}, 600_000);
