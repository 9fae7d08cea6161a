import { z } from 'zod';
import { errorText, SyncerError } from '../base/errors/errors.ts';
import { readIfThere, replaceFile } from '../base/util/files.ts';
import { HEX_ID, NATURAL, validItems } from '../base/util/stored-json.ts';
import { decodePayload } from '../etcd/wire/internal-raft-request.ts';
import { RULES } from './core/rewrite.ts';
import type { LeaderRecord } from './core/types.ts';

const FORMAT = 1;
/** InternalRaftRequest: 1012 authenticate. */
const LOGIN_TAG = Buffer.of(0xa2, 0x3f);

/** Validates the numbers that are used as positions in the log. Other fields are taken as they are. */
const RECORD = z.object({
  term: NATURAL,
  ended: NATURAL.optional(),
  owed: NATURAL.optional(),
  resetIndex: NATURAL.optional(),
  places: z
    .object({
      base: z.object({ index: NATURAL, term: NATURAL }),
      spans: z.array(z.object({ term: NATURAL, first: NATURAL, source: NATURAL })).min(1),
    })
    .optional(),
});
const MEMBER_IDS = validItems(HEX_ID).catch([]);

/** The clusters that a record is about. */
export interface RecordOf {
  readonly source: bigint;
  readonly standby: bigint;
  /** Our member ID in the source: the seat through which the standby got its entries. */
  readonly seat: bigint;
  /** IDs of the source's members, for when the source no longer answers. */
  readonly members: readonly bigint[];
}

/** The part of the record that is needed before both clusters are contacted. */
export interface RecordHead {
  /** Our member ID in the source; undefined = an older release has written the record. */
  readonly seat: bigint | undefined;
  readonly members: readonly bigint[];
  /** True when the standby's promotion has passed the point of no return. */
  readonly hasEnded: boolean;
}

/** undefined = there is no record, or none that can be read. Errors: DATA_DIR when the file can't be read, or is of a promotion that we can't finish. */
export async function readRecordHead(path: string): Promise<RecordHead | undefined> {
  const { rules, seat, members, record } = (await readJson(path)) ?? {};
  if (!isRecord(record)) return undefined;
  if (record.ended !== undefined && rules !== RULES) {
    const text = `${path}: another release of etcd-syncer has begun to promote the standby: start that one to finish it`;
    throw new SyncerError('DATA_DIR', text);
  }
  return {
    seat: HEX_ID.safeParse(seat).data,
    members: MEMBER_IDS.parse(members),
    hasEnded: record.ended !== undefined,
  };
}

/**
 * Reads the record of the standby's log. undefined = there is none, or none that can be used: a record of other
 * clusters, of other rules, or a damaged one. Errors: DATA_DIR when the file can't be read.
 */
export async function readRecord(
  path: string,
  of: Pick<RecordOf, 'source' | 'standby'>,
): Promise<LeaderRecord | undefined> {
  const { format, rules, source, standby, record } = (await readJson(path)) ?? {};
  const isOfThese = source === of.source.toString(16) && standby === of.standby.toString(16);
  const isKnown = format === FORMAT && rules === RULES && isOfThese;
  return isKnown && isRecord(record) ? record : undefined;
}

/** undefined = the file is missing or damaged. Errors: DATA_DIR when the file can't be read. */
async function readJson(path: string): Promise<Record<string, unknown> | undefined> {
  let text: string | undefined;
  try {
    text = await readIfThere(path);
  } catch (error) {
    throw unusable(path, error);
  }
  if (text === undefined) return undefined;
  try {
    return JSON.parse(text, (key, value) =>
      key === 'own' ? value.map((data: string) => Buffer.from(data, 'base64')) : value,
    );
  } catch {
    return undefined;
  }
}

/** Writes the record durably. Errors: DATA_DIR. */
export async function writeRecord(path: string, of: RecordOf, record: LeaderRecord): Promise<void> {
  const text = JSON.stringify(
    {
      format: FORMAT,
      rules: RULES,
      source: of.source.toString(16),
      standby: of.standby.toString(16),
      seat: of.seat.toString(16),
      members: of.members.map(id => id.toString(16)),
      record,
    },
    (key, value) =>
      key === 'own' ? value.map((data: Uint8Array) => keptOf(data).toString('base64')) : value,
  );
  try {
    await replaceFile(path, `${text}\n`);
  } catch (error) {
    throw unusable(path, error);
  }
}

/**
 * Returns an entry of ours as it is written down. A login is stored empty, as it holds a client's token: a member that
 * is given the empty entry does not know the token, and has the client log in again.
 */
function keptOf(data: Uint8Array): Buffer {
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  if (!bytes.includes(LOGIN_TAG)) return bytes;
  const payload = decodePayload(data, { v2Requests: true });
  const isLogin = payload.kind === 'v3' && payload.request.kind === 'authenticate';
  return isLogin ? Buffer.alloc(0) : bytes;
}

function isRecord(value: unknown): value is LeaderRecord {
  return RECORD.safeParse(value).success;
}

function unusable(path: string, error: unknown): SyncerError {
  return new SyncerError('DATA_DIR', `${path}: ${errorText(error)}`, {}, { cause: error });
}
