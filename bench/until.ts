import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { throwIfCrashed } from '../test/kit/crashes.ts';

const POLL_MS = 10;
const TIMEOUT_MS = 600_000;

/**
 * Polls until the condition holds. Errors are retried, since a server may still be starting, but a
 * crashed process fails the wait immediately.
 */
export async function until(
  condition: () => Promise<boolean>,
  pollMs = POLL_MS,
  timeoutMs = TIMEOUT_MS,
): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    throwIfCrashed();
    try {
      if (await condition()) return;
    } catch (error) {
      if (performance.now() > deadline) throw error;
    }
    if (performance.now() > deadline) throw new Error('timed out waiting for a condition');
    await sleep(pollMs);
  }
}
