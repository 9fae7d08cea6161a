import * as z from 'zod';
import { jsonFormat } from './atomic-file.ts';

/**
 * Under --ha in replica mode: for the peer URL of each of the other instances' virtual members, the
 * learner's peer URLs that the instance there reported last.
 */
export type LearnerUrls = Readonly<Record<string, readonly string[]>>;

const STORED = z.object({
  learners: z.record(z.string(), z.array(z.string())),
});

export const LEARNER_URLS_FORMAT = jsonFormat<LearnerUrls>(
  1,
  STORED.transform(({ learners }) => learners),
  learners => ({ learners }),
);
