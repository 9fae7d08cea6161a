import * as z from 'zod';
import { errorText } from '../../base/errors/errors.ts';
import { presentCode } from '../../base/http/previous-release.ts';
import type { Logger } from '../../base/logger.ts';
import { AtomicFile, jsonFormat } from './atomic-file.ts';
import type { DataDir } from './data-dir.ts';

const LAST_ERROR = z.object({
  code: z.preprocess(presentCode, z.string()),
  message: z.string(),
  at: z.string(),
});

export type LastError = z.infer<typeof LAST_ERROR>;

/** The error with which the service has exited, for `status`. Its next start deletes the file. */
export function lastErrorFile({ root }: DataDir): AtomicFile<LastError> {
  return new AtomicFile(
    root.evidence('lastError'),
    jsonFormat<LastError>(1, LAST_ERROR, error => error),
  );
}

/** For a command that has followed the error's advice, which must not be given again. Never rejects. */
export async function forgetLastError(dataDir: DataDir, logger: Logger): Promise<void> {
  const warn = (error: unknown): void =>
    logger.warn({ reason: errorText(error) }, "could not delete the service's last error");
  await lastErrorFile(dataDir).remove().catch(warn);
}
