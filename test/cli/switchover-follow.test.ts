import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { SyncerError } from '../../src/base/errors/errors.ts';
import { followSwitchover } from '../../src/cli/switchover/follow.ts';
import { confirm } from '../../src/cli/terminal/confirm.ts';
import type { SwitchoverAttempt } from '../../src/status/switchover-status.ts';
import type { Status } from '../../src/server/status/status.ts';
import { FOLLOWING } from '../server/status/example-status.ts';

const DOWN = new SyncerError('STATUS_UNREACHABLE', 'connection refused');
const STARTING: Status = { ...FOLLOWING, phase: 'starting' };
const PENDING: Status = { ...FOLLOWING, switchover: { count: 0, reversed: false, pending: true } };

function at(step: SwitchoverAttempt['step'] | undefined, count = 0): Status {
  const attempt = step && { step, from: 'a', to: 'b', started_at: '' };
  return {
    ...FOLLOWING,
    switchover: { count, reversed: count === 1, ...(attempt && { attempt }) },
  };
}

/** Follows a process that gives these responses in order, and records the other requests. */
async function follow(responses: (Status | Error)[], interrupted = new AbortController().signal) {
  const posted: string[] = [];
  const call = async ({ path }: { readonly path: string }) => {
    if (path !== '/status') posted.push(path);
    const response = responses.shift();
    if (response instanceof Error) throw response;
    return response;
  };
  const followed = { from: 'a', to: 'b', count: 0 };
  const { outcome } = await followSwitchover({ call }, followed, interrupted, new PassThrough());
  return { outcome, posted };
}

test.each<[string, Status[], string]>([
  ['resumes it', [at('promoting'), at('completed', 1)], 'completed'],
  ['had completed it', [at(undefined, 1)], 'completed'],
  ['leaves it to another instance', [PENDING, at(undefined, 1)], 'completed'],
  ['had rolled it back', [at(undefined)], 'rolled-back'],
])('follows a switchover across a restart of a process that %s', async (_, after, outcome) => {
  expect(await follow([at('fencing'), DOWN, STARTING, ...after])).toEqual({ outcome, posted: [] });
});

test('an interruption aborts once, and waits for the rollback', async () => {
  const responses = [at('adopting'), at('adopting'), at('rolling-back'), at('rolled-back')];
  expect(await follow(responses, AbortSignal.abort())).toEqual({
    outcome: 'rolled-back',
    posted: ['/v1/switchover/abort'],
  });
});

test('an interruption ends the wait for a rollback, as in `switchover --abort`', async () => {
  await expect(follow([at('rolling-back')], AbortSignal.abort())).rejects.toThrow(
    'rollback continues',
  );
});

test('an interruption after the point of no return is reported', async () => {
  const responses = [at('claiming'), new SyncerError('SWITCHOVER_REFUSED', 'too late')];
  await expect(follow(responses, AbortSignal.abort())).rejects.toThrow(/could not abort.*too late/);
});

test('only "yes" confirms', async () => {
  const answer = (text: string): Promise<void> => {
    const input = Object.assign(new PassThrough().end(text), { isTTY: true });
    return confirm('Go?', {}, { input, output: new PassThrough() });
  };
  await expect(answer('yes\n')).resolves.toBeUndefined();
  for (const text of ['y\n', '\n', '']) await expect(answer(text)).rejects.toThrow('not confirmed');
});
