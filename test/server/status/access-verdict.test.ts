import { expect, test } from 'vitest';
import { EXPOSURE, exposureText } from '../../../src/status/access-status.ts';
import type { Status } from '../../../src/server/status/status.ts';
import { VerdictTracker } from '../../../src/server/status/verdict/verdict.ts';
import { FOLLOWING } from './example-status.ts';

function verdictWith(subject: string, changes: Partial<Status> = {}) {
  const what = exposureText('it is open', 'close it');
  const auth_held = [{ subject, code: 'AUTH_HELD', what, since: '' }] as const;
  return new VerdictTracker().verdictOf({ ...FOLLOWING, auth_held, ...changes }, 0);
}

test('a standby that is already open is bad', () => {
  const expected = { state: 'bad', text: 'It is open', action: 'Close it.' };
  expect(verdictWith(EXPOSURE.open)).toMatchObject(expected);
});

test('waiting keys explain the stall that they cause, and name the command that goes on', () => {
  const stalled = { phase: 'stalled', stall: { seconds: 30, side: 'destination' } } as const;
  expect(verdictWith(EXPOSURE.enable, stalled)).toMatchObject({
    state: 'bad',
    text: 'Keys wait, because it is open',
    action: expect.stringContaining('`etcd-syncer auth settle auth:enable`'),
  });
});

test('a lost primary comes first', () => {
  const source = { ...FOLLOWING.source, silent_seconds: 60 };
  expect(verdictWith(EXPOSURE.enable, { source })).toMatchObject({ state: 'bad', side: 'source' });
});
