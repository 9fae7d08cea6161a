import * as z from 'zod';
import { SyncerError, systemCode } from '../../base/errors/errors.ts';
import { HEX_ID } from '../../base/util/stored-json.ts';
import { jsonFormat } from './atomic-file.ts';

/** The direction of a mirror that has been failed back, as the clusters last showed it. */
export interface StoredDirection {
  readonly sourceId: bigint;
  readonly sourceEndpoints: readonly string[];
  readonly destEndpoints: readonly string[];
  /** True once this direction has ended in a promotion too. */
  readonly isPromoted?: true;
}

const STORED = z.object({
  source_id: HEX_ID,
  source_endpoints: z.array(z.string()),
  dest_endpoints: z.array(z.string()),
  promoted: z.literal(true).optional(),
});

export const DIRECTION_FORMAT = jsonFormat<StoredDirection>(
  1,
  STORED.transform(stored => ({
    sourceId: stored.source_id,
    sourceEndpoints: stored.source_endpoints,
    destEndpoints: stored.dest_endpoints,
    ...(stored.promoted && { isPromoted: stored.promoted }),
  })),
  direction => ({
    source_id: direction.sourceId,
    source_endpoints: direction.sourceEndpoints,
    dest_endpoints: direction.destEndpoints,
    promoted: direction.isPromoted,
  }),
);

/** True if a read failed because the data directory is not this user's, or not on this host. */
export function lacksAccess(error: unknown): error is SyncerError {
  const codes = ['EACCES', 'EPERM', 'ENOTDIR'];
  return error instanceof SyncerError && codes.includes(systemCode(error.cause) ?? '');
}
