import { expect, test } from 'vitest';
import { Condition } from '../../src/base/util/condition.ts';

test('each waiter resumes when its own condition becomes true', async () => {
  const condition = new Condition();
  const resumed: number[] = [];
  let value = 0;
  const waits = [2, 1].map(n => condition.until(() => value >= n).then(() => resumed.push(n)));
  value = 1;
  condition.notify();
  await waits[1];
  expect(resumed).toEqual([1]);
  value = 2;
  condition.notify();
  await waits[0];
  expect(resumed).toEqual([1, 2]);
});

test('a wait that times out or is aborted is not checked again', async () => {
  const condition = new Condition();
  let checks = 0;
  const never = (): boolean => ++checks < 0;
  expect(await condition.until(never, { timeoutMs: 1 })).toBe(false);
  const abort = new AbortController();
  const waiting = condition.until(never, { signal: abort.signal });
  abort.abort('stopped');
  await expect(waiting).rejects.toBe('stopped');
  await expect(condition.until(never, { signal: abort.signal })).rejects.toBe('stopped');
  const before = checks;
  condition.notify();
  expect(checks).toBe(before);
});
