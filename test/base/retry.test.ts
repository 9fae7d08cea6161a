import { expect, test } from 'vitest';
import type { ErrorCode } from '../../src/base/errors/error-codes.ts';
import { SyncerError } from '../../src/base/errors/errors.ts';
import { createLogger } from '../../src/base/logger.ts';
import { retry, retryFileAccess } from '../../src/base/util/retry.ts';

const logger = createLogger({ level: 'silent', format: 'json' });

/** Counts the attempts at an operation whose first attempt fails with `code`. */
async function attemptsAfter(code: ErrorCode): Promise<number> {
  let attempts = 0;
  const attempt = async (): Promise<void> => {
    attempts += 1;
    if (attempts === 1) throw new SyncerError(code, 'at first');
  };
  const { signal } = new AbortController();
  const sleep = async (): Promise<void> => undefined;
  await retry(attempt, { logger, signal, what: 'try', sleep }).catch(() => undefined);
  return attempts;
}

test('the error catalogue determines which errors are retried', async () => {
  // A destination that is full while the instances acquire their learner is no reason to exit.
  for (const code of ['SOURCE_UNREACHABLE', 'TLS_EXPIRED', 'DEST_NOSPACE'] as const)
    expect([code, await attemptsAfter(code)]).toEqual([code, 2]);
  for (const code of ['SEAT_REMOVED', 'DEST_PERMISSION', 'INTERNAL'] as const)
    expect([code, await attemptsAfter(code)]).toEqual([code, 1]);
});

test('a file is tried a few times, and its lasting error is thrown', async () => {
  let attempts = 0;
  const failing = (times: number) => async (): Promise<string> => {
    if (++attempts > times) return 'read';
    throw new SyncerError('DATA_DIR', 'EIO');
  };
  const options = { logger, signal: new AbortController().signal, what: 'read' };
  expect(await retryFileAccess(failing(1), options)).toBe('read');
  await expect(retryFileAccess(failing(100), options)).rejects.toMatchObject({ code: 'DATA_DIR' });
});
