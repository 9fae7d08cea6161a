import * as z from 'zod';
import { HEX_ID } from '../../base/util/stored-json.ts';
import type { FileFormat } from './atomic-file.ts';

/** The direction of a mirror that has been failed back, as the clusters last showed it. */
export interface StoredDirection {
  readonly sourceId: bigint;
  readonly sourceEndpoints: readonly string[];
  readonly destEndpoints: readonly string[];
}

const STORED = z.object({
  format: z.literal(1),
  source_id: HEX_ID,
  source_endpoints: z.array(z.string()),
  dest_endpoints: z.array(z.string()),
});

export const DIRECTION_FORMAT: FileFormat<StoredDirection> = {
  parse: text => {
    const fields = STORED.safeParse(JSON.parse(text)).data;
    if (fields === undefined) throw new Error('it does not contain a valid direction');
    const { source_id, source_endpoints, dest_endpoints } = fields;
    return {
      sourceId: source_id,
      sourceEndpoints: source_endpoints,
      destEndpoints: dest_endpoints,
    };
  },
  print: ({ sourceId, sourceEndpoints, destEndpoints }) => {
    const fields = {
      format: 1,
      source_id: sourceId.toString(16),
      source_endpoints: sourceEndpoints,
      dest_endpoints: destEndpoints,
    };
    return `${JSON.stringify(fields, null, 2)}\n`;
  },
};
