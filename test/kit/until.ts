import { setTimeout } from 'node:timers/promises';
import { throwIfCrashed } from './crashes.ts';

// Captured at import, so that waiting takes real time under a fake clock too.
const sleep = setTimeout;
const { now } = Date;

/** Each poll costs the program and the test a few milliseconds of the CPU that all tests share. */
const POLL_MS = { first: 20, last: 100 };

/**
 * The delay before the next poll. It grows with the time already waited, so short waits finish
 * promptly.
 */
export function pollMs(startedMs: number): number {
  return Math.min(POLL_MS.last, POLL_MS.first + (now() - startedMs) / 20);
}

/**
 * Waits until `condition` holds. An attempt that throws counts as false. Fails immediately if a
 * monitored process, such as etcd, has crashed.
 */
export async function until(
  condition: () => boolean | Promise<boolean>,
  what: string,
  timeoutMs = 60_000,
): Promise<void> {
  const started = now();
  const deadline = started + timeoutMs;
  let reason = 'the condition never held';
  while (now() < deadline) {
    throwIfCrashed();
    try {
      if (await condition()) return;
    } catch (error) {
      reason = error instanceof Error ? error.message : String(error);
    }
    await sleep(pollMs(started));
  }
  throw new Error(`waited ${timeoutMs} ms for ${what}: ${reason}`);
}
