import { once } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { errorText, isAbort, toOperationError } from '../../src/base/errors/errors.ts';
import { withTimeout } from '../../src/base/util/pause.ts';

test('a timeout still fires after a garbage collection', async () => {
  setFlagsFromString('--expose-gc');
  const timeout = withTimeout(new AbortController().signal, 200);
  const aborted = once(timeout, 'abort');
  await nextTurn();
  runInNewContext('gc')();
  await aborted;
  expect(timeout.aborted).toBe(true);
});

test('a timeout says how long it waited, also if Node.js wraps it, and counts as an abort', async () => {
  const signal = withTimeout(new AbortController().signal, 10);
  const wrapped = await once(new EventTarget(), 'never', { signal }).catch(error => error);
  for (const error of [signal.reason, wrapped]) {
    expect([errorText(error), isAbort(error)]).toEqual(['no response within 0.01 s', true]);
    expect(toOperationError(error).message).toContain('no response within');
  }
});
