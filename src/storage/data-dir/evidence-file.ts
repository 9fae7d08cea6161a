import * as z from 'zod';
import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { AtomicFile, jsonFormat } from './atomic-file.ts';

/** An observation that /status must still report after a restart. Neither method rejects. */
export interface Evidence<Value> {
  load(): Promise<Value | undefined>;
  save(value: Value): Promise<void>;
}

/** A failure is only logged, because replication does not depend on the file. */
export function evidenceFile<Value>(
  path: string,
  schema: z.ZodType<Value>,
  logger: Logger,
): Evidence<Value> {
  const stored = z.object({ evidence: schema }).transform(({ evidence }) => evidence);
  const file = new AtomicFile(
    path,
    jsonFormat<Value>(1, stored, evidence => ({ evidence })),
  );
  const warn = (error: unknown): undefined => {
    logger.warn({ reason: errorText(error) }, 'could not keep an observation across a restart');
  };
  return { load: () => file.read().catch(warn), save: value => file.write(value).catch(warn) };
}
