import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { ConfigMaps } from './informer-client.ts';

/** Longer than client-go's longest backoff (60 s with jitter), which may apply twice before a relist. */
const CONVERGE_MS = 150_000;
const POLL_MS = 250;

/** One line for each name whose value differs. */
export function differences<T>(
  actual: Readonly<Record<string, T>>,
  expected: Readonly<Record<string, T>>,
): string[] {
  return Object.keys({ ...actual, ...expected })
    .filter(name => !isDeepStrictEqual(actual[name], expected[name]))
    .map(name => {
      if (!(name in expected)) return `${name} should not exist`;
      if (!(name in actual)) return `${name} is missing`;
      return `${name} is ${JSON.stringify(actual[name])}, not ${JSON.stringify(expected[name])}`;
    });
}

export function pluck(
  objects: ConfigMaps,
  field: keyof ConfigMaps[string],
): Record<string, string> {
  return Object.fromEntries(Object.entries(objects).map(([name, object]) => [name, object[field]]));
}

/** Polls until `problems` returns none, and returns those that remain at the timeout. An error counts as a problem. */
export async function converge(problems: () => Promise<string[]>): Promise<string[]> {
  const deadline = performance.now() + CONVERGE_MS;
  for (;;) {
    const remaining = await problems().catch((error: unknown) => [String(error)]);
    if (remaining.length === 0 || performance.now() > deadline) return remaining;
    await sleep(POLL_MS);
  }
}

/**
 * Like `converge`, but throws on timeout. Use it for preconditions that the rest of a scenario
 * depends on.
 */
export async function mustConverge(what: string, problems: () => Promise<string[]>): Promise<void> {
  const remaining = await converge(problems);
  if (remaining.length > 0)
    throw new Error(`timed out waiting for ${what}: ${remaining.join('; ')}`);
}
