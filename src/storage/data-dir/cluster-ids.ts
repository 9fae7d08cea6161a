import * as z from 'zod';
import { jsonFormat } from './atomic-file.ts';

const CLUSTER = z.object({
  cluster_id: z.string().regex(/^[0-9a-f]{1,16}$/),
  endpoints: z.array(z.string()).readonly(),
});
const STORED = z.object({
  source: CLUSTER.optional(),
  dest: CLUSTER.optional(),
});

/** The clusters that replication has used, by the option that listed their endpoints. */
export type StoredClusterIds = z.infer<typeof STORED>;

export const CLUSTER_IDS_FORMAT = jsonFormat(1, STORED);
