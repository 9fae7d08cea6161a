import * as z from 'zod';
import type { FileFormat } from './atomic-file.ts';

/**
 * Under --ha in replica mode: for the peer URL of each of the other instances' virtual members, the
 * learner's peer URLs that the instance there reported last.
 */
export type LearnerUrls = Readonly<Record<string, readonly string[]>>;

const STORED = z.object({
  format: z.literal(1),
  learners: z.record(z.string(), z.array(z.string())),
});

export const LEARNER_URLS_FORMAT: FileFormat<LearnerUrls> = {
  parse: text => {
    const fields = STORED.safeParse(JSON.parse(text)).data;
    if (fields === undefined) throw new Error('it does not contain valid lists of peer URLs');
    return fields.learners;
  },
  print: learners => `${JSON.stringify({ format: 1, learners }, null, 2)}\n`,
};
