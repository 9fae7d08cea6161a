import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import { type Action, inTurn } from '../../world/actions.ts';
import type { Stage } from '../../world/stage.ts';

/* Waiting, and composing steps. */

/** The timeout of each step that waits for something. */
export const WAIT_MS = 60_000;

export const wait =
  (seconds: number): Action =>
  ({ world }) =>
    world.sleep(1_000 * seconds);

export const until =
  (condition: (stage: Stage) => boolean, timeoutMs = WAIT_MS): Action =>
  async stage =>
    assert(await stage.world.until(() => condition(stage), timeoutMs), `timed out: ${condition}`);

/** Like `until`, but a failure shows the difference. */
export async function untilSame<T>({ world }: Stage, read: () => T, expected: T): Promise<void> {
  await world.until(() => isDeepStrictEqual(read(), expected), WAIT_MS);
  assert.deepEqual(read(), expected);
}

export const times = (count: number, ...actions: Action[]): Action =>
  inTurn(...Array.from({ length: count }, () => inTurn(...actions)));

/** Makes steps from a value that is only known while the script runs. */
export const given =
  <T>(read: (stage: Stage) => T | Promise<T>, steps: (value: T) => Action[]): Action =>
  async stage =>
    inTurn(...steps(await read(stage)))(stage);

/** Expects that `read` returns the same before and after the actions. */
export const keeping =
  (read: (stage: Stage) => unknown, ...actions: Action[]): Action =>
  async stage => {
    const before = read(stage);
    await inTurn(...actions)(stage);
    assert.deepEqual(read(stage), before);
  };
