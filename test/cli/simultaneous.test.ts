import { expect, test } from 'vitest';
import { SyncerError } from '../../src/base/errors/errors.ts';
import { findSimultaneous } from '../../src/cli/service/simultaneous.ts';
import { FOLLOWING } from '../server/status/example-status.ts';

const BUSY = new SyncerError('SWITCHOVER_UNDER_WAY', 'busy');

/** @param starts the start time of the latest attempt in each poll */
function find(refusal: SyncerError, starts: string[], check: () => Promise<unknown>) {
  return findSimultaneous({ call: async () => FOLLOWING }, refusal, {
    busyCode: BUSY.code,
    check,
    attemptOf: () => ({ started_at: starts.shift() ?? 'earlier' }),
    known: { started_at: 'earlier' },
  });
}

test("waits until the other command's attempt has been planned", async () => {
  const found = await find(BUSY, ['earlier', 'earlier', 'now'], () => Promise.reject(BUSY));
  expect(found).toEqual({ started_at: 'now' });
});

test('the refusal stands if the other plan fails, or if there is none', async () => {
  await expect(find(BUSY, [], async () => ({}))).rejects.toBe(BUSY);
  const refused = new SyncerError('SWITCHOVER_REFUSED', 'a member is down');
  await expect(find(refused, [], () => Promise.reject(BUSY))).rejects.toBe(refused);
});
