import { expect, test } from 'vitest';
import type { ErrorCode } from '../../src/base/errors/error-codes.ts';
import { SyncerError } from '../../src/base/errors/errors.ts';
import { createLogger } from '../../src/base/logger.ts';
import { retry } from '../../src/base/util/retry.ts';

const logger = createLogger({ level: 'silent', format: 'json' });

/** How often something is tried that fails with this code at first. */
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

test('the catalogue says what is tried again', async () => {
  // A destination that is full when the replicas take their seat is no reason to end.
  for (const code of ['SOURCE_UNREACHABLE', 'TLS_EXPIRED', 'DEST_NOSPACE'] as const)
    expect([code, await attemptsAfter(code)]).toEqual([code, 2]);
  for (const code of ['SEAT_REMOVED', 'DEST_PERMISSION', 'INTERNAL'] as const)
    expect([code, await attemptsAfter(code)]).toEqual([code, 1]);
});
