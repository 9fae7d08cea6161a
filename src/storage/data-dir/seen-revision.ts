import * as z from 'zod';
import type { FileFormat } from './atomic-file.ts';

/** A revision that the source had at its client ports while the learner received nothing. */
export interface SeenRevision {
  readonly clusterId: bigint;
  readonly revision: number;
  /** By this host's clock. */
  readonly atMs: number;
}

const STORED = z.object({
  format: z.literal(1),
  cluster_id: z.string().regex(/^[0-9a-f]{1,16}$/),
  revision: z.int().positive(),
  at_ms: z.int(),
});

export const SEEN_REVISION_FORMAT: FileFormat<SeenRevision> = {
  parse: text => {
    const { cluster_id, revision, at_ms } = STORED.parse(JSON.parse(text));
    return { clusterId: BigInt(`0x${cluster_id}`), revision, atMs: at_ms };
  },
  print: ({ clusterId, revision, atMs }) =>
    `${JSON.stringify({ format: 1, cluster_id: clusterId.toString(16), revision, at_ms: atMs })}\n`,
};
