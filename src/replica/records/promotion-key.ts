import * as z from 'zod';
import { decodeJson, HEX_ID, hexIds, NATURAL } from '../../base/util/stored-json.ts';
import type { Config } from '../../config/options.ts';
import { URL_TEXT } from '../member-lists/instance-info.ts';
import type { Promoted, Rehearsing } from '../core/end-reason.ts';
import { EARLIER_UNDOS } from './undo-record.ts';

/*
 * The format of the key that `promote --standby-only` leaves in the promoted cluster
 * (../standby-only/promotion-key.ts). A rehearsal writes it too, so that this command recognizes its data.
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
  /** In a rehearsal, the last skipped revision. No client has written up to it. */
  openRevision: NATURAL.optional(),
  virtualUrls: z.array(URL_TEXT).max(64),
  earlierUndos: EARLIER_UNDOS.optional(),
});

type Facts = Readonly<Omit<z.infer<typeof RECORD>, 'format' | 'promotedAt'>>;
export type RehearsalKey = Facts & Rehearsing;
export type PromotionKey = RehearsalKey | (Facts & Promoted & { readonly promotedAt: string });

export function promotionKeyOf({ checkpointPrefix }: Config): Buffer {
  return Buffer.from(`${checkpointPrefix}promoted-replica`);
}

export function encodePromotionKey(key: PromotionKey): string {
  const { source, standby, commonRevision, openRevision, virtualUrls, earlierUndos } = key;
  const [format, promotedAt] =
    key.kind === 'rehearsal'
      ? [FORMAT_OF_REHEARSAL, new Date(key.startedMs).toISOString()]
      : [FORMAT, key.promotedAt];
  const facts = { commonRevision, openRevision, virtualUrls, earlierUndos };
  return JSON.stringify({ format, source, standby, promotedAt, ...facts }, hexIds);
}

/** Returns undefined if the value is not valid. */
export function tryDecodePromotionKey(value: Uint8Array): PromotionKey | undefined {
  const record = decodeJson(RECORD, value);
  return record && fromStored(record);
}

/** Throws if the value is not valid. */
export function decodePromotionKey(value: Uint8Array): PromotionKey {
  return fromStored(RECORD.parse(JSON.parse(Buffer.from(value).toString())));
}

function fromStored({ format, promotedAt, ...facts }: z.infer<typeof RECORD>): PromotionKey {
  return format === FORMAT_OF_REHEARSAL
    ? { ...facts, kind: 'rehearsal', startedMs: Date.parse(promotedAt) }
    : { ...facts, kind: 'promotion', promotedAt };
}
