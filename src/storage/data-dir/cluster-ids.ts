import * as z from 'zod';
import type { FileFormat } from './atomic-file.ts';

const CLUSTER = z.object({
  cluster_id: z.string().regex(/^[0-9a-f]{1,16}$/),
  endpoints: z.array(z.string()).readonly(),
});
const STORED = z.object({
  format: z.literal(1),
  source: CLUSTER.optional(),
  dest: CLUSTER.optional(),
});

/** The clusters that replication has used, by the option that listed their endpoints. */
export type StoredClusterIds = Omit<z.infer<typeof STORED>, 'format'>;

export const CLUSTER_IDS_FORMAT: FileFormat<StoredClusterIds> = {
  parse: text => {
    const fields = STORED.safeParse(JSON.parse(text)).data;
    if (fields === undefined) throw new Error('it does not contain valid cluster IDs');
    return { source: fields.source, dest: fields.dest };
  },
  print: ({ source, dest }) => `${JSON.stringify({ format: 1, source, dest }, null, 2)}\n`,
};
