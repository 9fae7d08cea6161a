import { hash } from 'node:crypto';
import * as z from 'zod';
import { SyncerError } from '../../../base/errors/errors.ts';
import { decodeJson, HEX_ID, hexIds, NATURAL } from '../../../base/util/stored-json.ts';
import { damagedObject } from './errors.ts';
import { sliceName } from './names.ts';

/*
 * A slice begins with one line of JSON, which is not encrypted. So the service, which has no private
 * key, can continue an archive and notice a hole or a foreign object. It holds no key's name or value.
 */

/** Covers all objects of the archive. */
const FORMAT = 1;
export const MAX_HEADER_BYTES = 4_096;
const BODY_FIELDS = ',"body_sha256":';
/** The latest time that a Date can hold. */
const TIME = NATURAL.max(8.64e15);
const SHA256 = z.string().regex(/^[0-9a-f]{64}$/);
const SHORT_ID = z.string().regex(/^[0-9a-f]{16}$/);

/** Slices `first` to `last` cannot be relied on, nor can the bases that they announce. */
const DAMAGE = z.object({
  first: NATURAL,
  last: NATURAL,
  /** The last moment before them. */
  intact_ms: TIME,
  /** Set if only the base that slice `first` announces is affected. */
  only_base: z.literal(true).optional(),
  /** Set if the objects may be intact, but give other data than the primary had. */
  differs: z.literal(true).optional(),
});

export type Damage = Readonly<z.infer<typeof DAMAGE>>;

const FIELDS = z.object({
  /** Counts from 1, through all timelines. */
  number: NATURAL.min(1),
  /** The slice has the contents of slices `first` to `number`. If these differ, it is a joined slice. */
  first: NATURAL.min(1),
  /** The `id` of slice `first - 1`. Absent only at the start of the archive. */
  previous: SHA256.optional(),
  /** The archive's own numbering, from 1. Timelines do not overlap in time. */
  timeline: NATURAL.min(1),
  /** The timeline's first slice. */
  began: NATURAL.min(1),
  /** Set if the timeline begins with the data at which the previous one ends. */
  continues: z.literal(true).optional(),
  /** Identifies the local timeline that is being shipped. Only its owner may continue this one. */
  writer: SHORT_ID,
  cluster: HEX_ID,
  source: z.enum(['raft', 'watch']),
  /** The slice has the entries after `after`, up to `last`. */
  after: NATURAL,
  last: NATURAL,
  /** The last moment that the slice covers: the time of its last mark. */
  time_ms: TIME,
  /** Set if that mark is late: the last time at which the primary had nothing that the timeline lacks. */
  complete_ms: TIME.optional(),
  /** A revision that the cluster had reached by then. A cluster that is below it has been restored. */
  revision: NATURAL,
  /** The fingerprints of the recipients; none if the timeline is not encrypted. */
  keys: z.array(SHORT_ID),
  /** Retention has given up the slices before this one, and the bases that need them. */
  oldest: NATURAL.min(1),
  /** When the latest proof passed. */
  proven_ms: TIME.optional(),
  /** What proofs and the self-check have found, oldest first. */
  damaged: z.array(DAMAGE).readonly().optional(),
  /** Announces a base, which is stored afterwards. `sha256` and `bytes` are the object's. */
  base: z
    .object({ name: z.string(), sha256: SHA256, bytes: NATURAL, database_bytes: NATURAL })
    .optional(),
});

const STORED = FIELDS.extend({ body_sha256: SHA256, body_bytes: NATURAL }).refine(
  ({ number, first, began, oldest, after, last }) =>
    began <= first && first <= number && oldest <= number && after <= last,
);

/** What the writer of a slice decides. */
export type HeaderFields = Readonly<z.infer<typeof FIELDS>>;

export interface SliceHeader extends Readonly<z.infer<typeof STORED>> {
  /** The SHA-256 of the header's line. It covers the body, and through `previous` all earlier slices. */
  readonly id: string;
}

/** The last moment that a slice lets a restore reach. After a late mark, writes may still be missing. */
export function reachOf({ time_ms, complete_ms }: HeaderFields): number {
  return complete_ms ?? time_ms;
}

/** Returns the header's line, with its line break. */
export function encodeHeader(fields: HeaderFields, body: Buffer): Buffer {
  const checksum = `${BODY_FIELDS}"${hash('sha256', body)}","body_bytes":${body.length}}`;
  return Buffer.from(`${fieldsText(fields)}${checksum}\n`);
}

/** Returns the start of a header's line, up to the fields that describe the body. */
export function fieldsText(fields: HeaderFields): string {
  const names = Object.keys(FIELDS.shape) as (keyof HeaderFields)[];
  const own = Object.fromEntries(names.map(name => [name, fields[name]]));
  return JSON.stringify({ format: FORMAT, ...own }, hexIds).slice(0, -1);
}

/** Returns the same text from a stored slice, which includes any fields of a later release. */
export function storedFieldsText(slice: Buffer): string {
  const line = slice.toString('utf8', 0, headerLength(slice));
  return line.slice(0, line.lastIndexOf(BODY_FIELDS));
}

/**
 * Throws ARCHIVE_DAMAGED, or ARCHIVE_REFUSED for a newer format.
 *
 * @param bytes the slice, or its first MAX_HEADER_BYTES
 */
export function decodeHeader(number: number, bytes: Buffer): SliceHeader {
  const name = sliceName(number);
  const line = bytes.subarray(0, headerLength(bytes));
  const format = decodeJson(z.object({ format: NATURAL }), line)?.format;
  if (format !== undefined && format > FORMAT) {
    const text = `the archive has format ${format}, and this etcd-syncer reads only ${FORMAT}: use a newer release`;
    throw new SyncerError('ARCHIVE_REFUSED', text, { object: name });
  }
  const header = format === FORMAT ? decodeJson(STORED, line) : undefined;
  if (header === undefined)
    throw damagedObject(name, 'has no valid header: it is truncated or altered');
  if (header.number !== number) throw damagedObject(name, `is a copy of slice ${header.number}`);
  return { ...header, id: hash('sha256', line) };
}

/** Returns 0 if there is no complete line. */
export function headerLength(slice: Buffer): number {
  return slice.subarray(0, MAX_HEADER_BYTES).indexOf('\n') + 1;
}
