import { once } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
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
