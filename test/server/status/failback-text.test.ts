import { expect, test } from 'vitest';
import type { Status } from '../../../src/server/status/status.ts';
import { hasFailedBack } from '../../../src/server/status/text/failback-text.ts';
import type { FailbackStatus } from '../../../src/status/switchover-status.ts';
import { FOLLOWING } from './example-status.ts';

test.each<[string, boolean, Partial<FailbackStatus>, Partial<Status>]>([
  ['has completed', true, {}, {}],
  ['is seeding', false, { step: 'seeding' }, {}],
  ['was rolled back', false, { step: 'rolled-back' }, {}],
  ['was followed by a switchover', false, { from: 'c1', to: 'c2' }, {}],
  ['was followed by a promotion', false, {}, { phase: 'promoted' }],
  ['was followed by a rehearsal', false, {}, { phase: 'rehearsing' }],
])('a failback that %s leaves nothing to do: %s', (_, expected, change, status) => {
  const failback = { step: 'completed', from: 'c2', to: 'c1', started_at: '', ...change } as const;
  const switchover = { count: 1, reversed: true, failback };
  expect(hasFailedBack({ ...FOLLOWING, switchover, ...status })).toBe(expected);
});
