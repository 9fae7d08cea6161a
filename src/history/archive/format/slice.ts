import { hash } from 'node:crypto';
import * as z from 'zod';
import { SyncerError } from '../../../base/errors/errors.ts';
import { decodeJson, NATURAL } from '../../../base/util/stored-json.ts';
import type { Entry } from '../../../etcd/wire/types.ts';
import { runAt } from '../../../storage/log/entry-run.ts';
import {
  payloadLength,
  putEntries,
  RECORD_HEADER_BYTES,
  readRecord,
} from '../../../storage/log/records.ts';
import { FACTS, type SourceFacts } from '../../store/source-facts.ts';
import { decodeMarks, encodeMark, type TimeMark } from '../../store/time-marks.ts';
import { damagedObject } from './errors.ts';
import {
  decodeHeader,
  encodeHeader,
  fieldsText,
  type HeaderFields,
  headerLength,
  type SliceHeader,
  storedFieldsText,
} from './header.ts';
import type { Identity } from './keys.ts';
import { sliceName } from './names.ts';
import { seal, unseal } from './seal.ts';

/*
 * A slice is a header (header.ts) and a sealed body, which has the history's own formats:
 *
 *   one line of JSON  a checksum of the header's fields, the timeline's facts, and the size of the marks
 *   time marks        as in a .times file
 *   entry records     as in a log segment, but only committed ones
 */

/** For a slice's body, before and after it is sealed. */
export const MAX_SLICE_BYTES = 256 * 1024 ** 2;

const PREAMBLE = z.object({ fields_sha256: z.string(), facts: FACTS, mark_bytes: NATURAL });

export interface SliceContents {
  /** As they were known when the slice was made. Readings of earlier slices' entries may be left out. */
  readonly facts: SourceFacts;
  /** Those after the previous slice's, in order. */
  readonly marks: readonly TimeMark[];
  readonly entries: readonly Entry[];
}

export interface SealedSlice {
  readonly header: SliceHeader;
  /** The whole object. */
  readonly bytes: Buffer;
}

export async function sealSlice(
  fields: HeaderFields,
  { facts, marks, entries }: SliceContents,
  recipients: readonly string[],
): Promise<SealedSlice> {
  const times = Buffer.concat(marks.map(encodeMark));
  const fields_sha256 = hash('sha256', fieldsText(fields));
  const preamble = `${JSON.stringify({ fields_sha256, facts, mark_bytes: times.length })}\n`;
  const plain = Buffer.concat([Buffer.from(preamble), times, ...recordsOf(entries)]);
  if (plain.length > MAX_SLICE_BYTES)
    throw new Error(`entries ${fields.after + 1} to ${fields.last} are too large for a slice`);
  const body = Buffer.concat(await Array.fromAsync(seal([plain], recipients)));
  const bytes = Buffer.concat([encodeHeader(fields, body), body]);
  return { header: decodeHeader(fields.number, bytes), bytes };
}

/** Checks a stored slice as far as that is possible without the key. Throws like `decodeHeader`. */
export function verifySlice(number: number, bytes: Buffer): SealedSlice {
  const header = decodeHeader(number, bytes);
  const body = bytes.subarray(headerLength(bytes));
  if (body.length < header.body_bytes) throw damagedObject(sliceName(number), 'is truncated');
  if (body.length > header.body_bytes || hash('sha256', body) !== header.body_sha256)
    throw damagedObject(sliceName(number), 'has been altered: its checksum does not match');
  return { header, bytes };
}

/** Throws ARCHIVE_KEY or ARCHIVE_DAMAGED. */
export async function openSlice(
  { header, bytes }: SealedSlice,
  identities: readonly Identity[],
): Promise<SliceContents> {
  const name = sliceName(header.number);
  const options = {
    name,
    identities: identitiesFor(header, identities),
    maxBytes: MAX_SLICE_BYTES,
  };
  const body = bytes.subarray(headerLength(bytes));
  const plain = Buffer.concat(await Array.fromAsync(unseal([body], options)));
  const marksAt = plain.indexOf('\n') + 1;
  const preamble = decodeJson(PREAMBLE, plain.subarray(0, marksAt));
  if (preamble?.fields_sha256 !== hash('sha256', storedFieldsText(bytes)))
    throw damagedObject(name, 'has been altered: its header does not match its contents');
  const entriesAt = marksAt + preamble.mark_bytes;
  const marks = decodeMarks(plain.subarray(marksAt, entriesAt));
  const entries = entriesIn(plain.subarray(entriesAt), header.after);
  if (marks === undefined || entries?.length !== header.last - header.after)
    throw damagedObject(name, `does not hold entries ${header.after + 1} to ${header.last}`);
  return { facts: preamble.facts, marks, entries };
}

/** Returns the identities that open a slice, or its timeline's bases. Throws ARCHIVE_KEY. */
export function identitiesFor(
  { keys }: Pick<SliceHeader, 'keys'>,
  identities: readonly Identity[],
): Identity[] {
  const fitting = identities.filter(({ fingerprint }) => keys.includes(fingerprint));
  if (fitting.length > 0 || keys.length === 0) return fitting;
  const text =
    identities.length === 0
      ? 'the archive is encrypted: pass the file with its private key as --archive-identity'
      : 'this part of the archive was encrypted for another key than the one in --archive-identity';
  throw new SyncerError('ARCHIVE_KEY', text);
}

function* recordsOf(entries: readonly Entry[]): Generator<Buffer> {
  for (let from = 0; from < entries.length;) {
    const { to, bytes } = runAt(entries, from);
    const record = Buffer.allocUnsafe(RECORD_HEADER_BYTES + bytes);
    putEntries(record, 0, entries, from, to);
    yield record;
    from = to;
  }
}

/** Returns undefined unless the bytes are valid records of the entries that follow `after`. */
function entriesIn(records: Buffer, after: number): Entry[] | undefined {
  const entries: Entry[] = [];
  for (let at = 0; at < records.length;) {
    const room = records.length - at - RECORD_HEADER_BYTES;
    const length = room < 0 ? undefined : payloadLength(records, at);
    if (length === undefined || length > room) return undefined;
    const record = readRecord(records, at, length);
    if (record?.kind !== 'entries' || record.run.first !== after + entries.length + 1)
      return undefined;
    record.run.read(record.run.first, record.run.last, Number.POSITIVE_INFINITY, entries);
    at += RECORD_HEADER_BYTES + length;
  }
  return entries;
}
