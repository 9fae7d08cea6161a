import * as z from 'zod';
import { HEX_ID } from '../../base/util/stored-json.ts';
import { jsonFormat } from './atomic-file.ts';

/** A revision that the source had at its client ports while the learner received nothing. */
export interface SeenRevision {
  readonly clusterId: bigint;
  readonly revision: number;
  /** By this host's clock. */
  readonly atMs: number;
}

const STORED = z.object({
  cluster_id: HEX_ID,
  revision: z.int().positive(),
  at_ms: z.int(),
});

export const SEEN_REVISION_FORMAT = jsonFormat<SeenRevision>(
  1,
  STORED.transform(({ cluster_id, revision, at_ms }) => ({
    clusterId: cluster_id,
    revision,
    atMs: at_ms,
  })),
  ({ clusterId, revision, atMs }) => ({ cluster_id: clusterId, revision, at_ms: atMs }),
);
