import { setTimeout } from 'node:timers/promises';
import { throwIfCrashed } from './crashes.ts';

// Captured at import, so that waiting takes real time under a fake clock too.
const sleep = setTimeout;
const { now } = Date;

/**
 * Ten polls a second take a tenth of a core, which a slow machine lacks for the tests' own work.
 * Benchmarks poll more often, because they measure the wait.
 */
const POLL =
  process.env.VITEST === undefined
    ? { firstMs: 20, growth: 0.05, lastMs: 100 }
    : { firstMs: 20, growth: 0.2, lastMs: 300 };

/**
 * The delay before the next poll. It grows with the time already waited, so short waits finish
 * promptly.
 */
export function pollMs(startedMs: number): number {
  return Math.min(POLL.lastMs, POLL.firstMs + (now() - startedMs) * POLL.growth);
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
