import { expect, test, vi } from 'vitest';
import { SourceDeadline } from '../../../src/mirror/promote/source-deadline.ts';
import { useFakeClock } from '../../kit/clock.ts';

interface Situation {
  readonly silentMs?: number;
  readonly heartbeatMs?: number;
  readonly listenedMs?: number;
  readonly answersProbe?: boolean;
  /** When the source sends a message, counted from the start of the deadline. */
  readonly sendsAtMs?: number;
}

function startDeadline(situation: Situation) {
  useFakeClock();
  const { silentMs, heartbeatMs, listenedMs = 60_000, answersProbe = false, sendsAtMs } = situation;
  const startedMs = performance.now();
  const contact = {
    get silentMs() {
      const elapsedMs = performance.now() - startedMs;
      if (sendsAtMs !== undefined && elapsedMs >= sendsAtMs) return elapsedMs - sendsAtMs;
      return silentMs === undefined ? undefined : silentMs + elapsedMs;
    },
  };
  const isAnswering = vi.fn(async () => answersProbe);
  const probe = { listeningSinceMs: startedMs - listenedMs, heartbeatMs, isAnswering };
  const deadline = new SourceDeadline(contact, probe, new AbortController().signal);
  /** Sends a request that is never answered, and returns its signal. */
  const send = (): AbortSignal => {
    const request = new AbortController();
    void deadline.limit(new Promise(() => undefined), request);
    return request.signal;
  };
  return { send, isAnswering };
}

test.each<[string, number, Situation]>([
  ['has long been silent', 750, { silentMs: 15_000 }],
  ['has just fallen silent', 4_000, { silentMs: 1_000 }],
  ['has never responded to a long-running process', 750, {}],
  ['was last heard by an earlier process', 4_500, { silentMs: 3_600_000, listenedMs: 500 }],
  ['is between two heartbeats', 9_000, { silentMs: 6_000, heartbeatMs: 10_000 }],
])('gives a source that %s %i ms, and probes it', async (_, waitMs, situation) => {
  const { send, isAnswering } = startDeadline(situation);
  const request = send();
  await vi.advanceTimersByTimeAsync(waitMs - 10);
  expect(request.aborted).toBe(false);
  expect(isAnswering).toHaveBeenCalledOnce();
  await vi.advanceTimersByTimeAsync(20);
  expect(request.aborted).toBe(true);
});

test.each<[string, Situation]>([
  ['answers the probe', { silentMs: 15_000, answersProbe: true }],
  ['sends a message', { silentMs: 15_000, sendsAtMs: 500 }],
])('leaves a request its own timeout if a silent source %s', async (_, situation) => {
  const request = startDeadline(situation).send();
  await vi.advanceTimersByTimeAsync(60_000);
  expect(request.aborted).toBe(false);
});

test('does not probe a source that is sending', async () => {
  const { isAnswering } = startDeadline({ silentMs: 0, sendsAtMs: 100 });
  await vi.advanceTimersByTimeAsync(60_000);
  expect(isAnswering).not.toHaveBeenCalled();
});

test('ends later requests at once, until the source returns', async () => {
  const { send } = startDeadline({ silentMs: 15_000, sendsAtMs: 2_000 });
  await vi.advanceTimersByTimeAsync(1_000);
  const whileDown = send();
  await vi.advanceTimersByTimeAsync(0);
  expect(whileDown.aborted).toBe(true);
  await vi.advanceTimersByTimeAsync(2_000);
  const afterReturn = send();
  await vi.advanceTimersByTimeAsync(60_000);
  expect(afterReturn.aborted).toBe(false);
});
