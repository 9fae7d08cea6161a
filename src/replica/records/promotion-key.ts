import * as z from 'zod';
import { decodeJson, HEX_ID, NATURAL } from '../../base/util/stored-json.ts';
import type { Config } from '../../config/options.ts';
import { URL_TEXT } from '../cluster/instance-info.ts';
import { hexIds } from './switchover-record.ts';

/*
 * The format of the key that `promote --standby-only` leaves in the promoted cluster
 * (../recovery/promotion-key.ts). A rehearsal writes it too, so that this command recognizes its data.
 */

const FORMAT = 1;
/** A reader of format 1 would take a rehearsal for a promotion. */
const FORMAT_OF_REHEARSAL = 2;
const RECORD = z.object({
  format: z.literal([FORMAT, FORMAT_OF_REHEARSAL]),
  source: HEX_ID,
  standby: HEX_ID,
  promotedAt: z.iso.datetime(),
  /** See `StandbyOnlyMark`. */
  commonRevision: NATURAL,
  virtualUrls: z.array(URL_TEXT).max(64),
});

export type PromotionKey = Omit<z.infer<typeof RECORD>, 'format'> & { isRehearsal?: boolean };

export function promotionKeyOf({ checkpointPrefix }: Config): Buffer {
  return Buffer.from(`${checkpointPrefix}promoted-replica`);
}

export function encodePromotionKey({ isRehearsal, ...record }: PromotionKey): string {
  return JSON.stringify({ format: isRehearsal ? FORMAT_OF_REHEARSAL : FORMAT, ...record }, hexIds);
}

/** Returns undefined if the value is not valid. */
export function tryDecodePromotionKey(value: Uint8Array): PromotionKey | undefined {
  return decodeJson(RECORD, value) && decodePromotionKey(value);
}

/** Throws if the value is not valid. */
export function decodePromotionKey(value: Uint8Array): PromotionKey {
  const { format, ...record } = RECORD.parse(JSON.parse(Buffer.from(value).toString()));
  return { ...record, ...(format === FORMAT_OF_REHEARSAL && { isRehearsal: true }) };
}
