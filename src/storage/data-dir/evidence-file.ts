import * as z from 'zod';
import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { AtomicFile } from './atomic-file.ts';

const FORMAT = 1;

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
  const stored = z.object({ format: z.literal(FORMAT), evidence: schema });
  const file = new AtomicFile<Value>(path, {
    parse: text => {
      const fields = stored.safeParse(JSON.parse(text)).data;
      if (fields === undefined) throw new Error('this release cannot read its format');
      return fields.evidence;
    },
    print: evidence => `${JSON.stringify({ format: FORMAT, evidence }, null, 2)}\n`,
  });
  const warn = (error: unknown): undefined => {
    logger.warn({ reason: errorText(error) }, 'could not keep an observation across a restart');
  };
  return { load: () => file.read().catch(warn), save: value => file.write(value).catch(warn) };
}
