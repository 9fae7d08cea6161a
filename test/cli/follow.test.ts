import { beforeEach, describe, expect, test, vi } from 'vitest';
import { SyncerError } from '../../src/base/errors/errors.ts';
import { followFailback } from '../../src/cli/failback/follow.ts';
import { follow, type Polling, StepPrinter } from '../../src/cli/service/follow.ts';
import type { FailbackStatus } from '../../src/status/switchover-status.ts';
import type { RunningSyncer } from '../../src/server/admin-client.ts';
import type { Status } from '../../src/server/status/status.ts';
import { useFakeClock } from '../kit/clock.ts';
import { FOLLOWING } from '../server/status/example-status.ts';

const DOWN = new SyncerError('STATUS_UNREACHABLE', 'connection refused');
const DONE: Status = { ...FOLLOWING };
const POLLING: Polling = {
  intervalMs: 100,
  maxOutageMs: 300,
  outageText: reason => `${reason}: start it`,
};

const { signal } = new AbortController();
let printed: string[];
const output = { write: (text: string) => printed.push(text) };

beforeEach(() => {
  printed = [];
  useFakeClock();
});

function responding(...responses: (Status | Error)[]): Pick<RunningSyncer, 'call'> {
  return {
    call: async () => {
      const response = responses.shift() ?? new Error('unexpected request');
      if (response instanceof Error) throw response;
      return response;
    },
  };
}

/** Runs the clock, and returns the result or the error. */
async function outcomeOf(following: Promise<unknown>): Promise<unknown> {
  const outcome = following.catch((error: unknown) => error);
  await vi.advanceTimersByTimeAsync(10_000);
  return await outcome;
}

describe('follow', () => {
  const untilDone = (status: Status | undefined) => (status === DONE ? 'done' : undefined);

  test('reports outages, and times each from the last response', async () => {
    const onPoll = vi.fn(untilDone);
    const running = responding(DOWN, DOWN, FOLLOWING, DOWN, DOWN, DONE);
    expect(await outcomeOf(follow(running, POLLING, onPoll))).toBe('done');
    const responded = onPoll.mock.calls.map(([status]) => status !== undefined);
    expect(responded).toEqual([false, false, true, false, false, true]);
  });

  test('gives up on a long outage, with advice and without a cause', async () => {
    const running = responding(FOLLOWING, DOWN, DOWN, DOWN, DONE);
    const error = await outcomeOf(follow(running, POLLING, untilDone));
    expect(error).toMatchObject({ code: DOWN.code, message: 'connection refused: start it' });
    expect(error).not.toHaveProperty('cause');
  });

  test('does not retry other errors', async () => {
    const forbidden = new SyncerError('HTTP_FORBIDDEN', 'no token');
    expect(await outcomeOf(follow(responding(forbidden, DONE), POLLING, untilDone))).toBe(
      forbidden,
    );
  });

  test('can be interrupted during an outage', async () => {
    const abort = new AbortController();
    const polling = { ...POLLING, signal: abort.signal };
    const following = follow(responding(DOWN, DONE), polling, () => abort.abort('interrupted'));
    expect(await outcomeOf(following)).toBe('interrupted');
  });
});

test('StepPrinter escapes control characters', () => {
  using steps = new StepPrinter(output);
  steps.show('member \x1b[2J');
  expect(printed).toEqual([expect.stringMatching(/^member [ -~]+\n$/)]);
});

describe('followFailback', () => {
  const first: FailbackStatus = { step: 'fencing', from: 'a', to: 'b', started_at: 'earlier' };
  const at = (changes: Partial<FailbackStatus>): Status => ({
    ...FOLLOWING,
    switchover: { count: 0, reversed: false, failback: { ...first, ...changes } },
  });

  test('prints each step once, and returns the outcome', async () => {
    const running = responding(at({}), at({ step: 'saving' }), at({ step: 'completed' }));
    const end = await outcomeOf(followFailback(running, first, { signal, output }));
    expect(end).toEqual({ ...first, step: 'completed' });
    expect(printed).toEqual(['fencing the old primary\n', "saving the old primary's data\n"]);
  });

  test('names only a wait that lasts', async () => {
    const stalled = Array.from({ length: 40 }, () => at({ waiting_for: 'member m' }));
    const running = responding(
      at({ waiting_for: 'a login' }),
      ...stalled,
      at({ step: 'completed' }),
    );
    await outcomeOf(followFailback(running, first, { signal, output }));
    expect(printed.slice(1)).toEqual(['fencing the old primary: waiting for member m\n']);
  });

  test('outlasts a poll that times out', async () => {
    const busy = new SyncerError('STATUS_UNREACHABLE', '/status: no response within 5 s', {
      timed_out: true,
    });
    const running = responding(busy, at({ step: 'completed' }));
    const end = await outcomeOf(followFailback(running, first, { signal, output }));
    expect(end).toMatchObject({ step: 'completed' });
  });

  test('ends with the reason of an interrupt', async () => {
    const reason = new SyncerError('INTERRUPTED', 'the failback continues');
    const following = followFailback(responding(), first, { signal: AbortSignal.abort(reason) });
    await expect(following).rejects.toBe(reason);
  });

  test('does not poll a failback that has its outcome', async () => {
    const end: FailbackStatus = { ...first, step: 'rolled-back' };
    expect(await followFailback(responding(), end, { signal, output })).toBe(end);
  });

  test.each([
    ['is unreachable', DOWN, 'STATUS_UNREACHABLE'],
    ['reports no failback', FOLLOWING, 'INTERRUPTED'],
    ['reports another failback', at({ step: 'completed', started_at: 'later' }), 'INTERRUPTED'],
  ])('fails if the process %s', async (_, response, code) => {
    const error = await outcomeOf(followFailback(responding(response), first, { signal, output }));
    expect(error).toMatchObject({ code });
  });
});
