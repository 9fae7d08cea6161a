import { parseId } from '../etcd/int64.ts';
import { errorText, SyncerError } from '../ops/errors.ts';
import { readIfThere, replaceFile } from '../ops/files.ts';
import { decodePayload } from '../wire/internal-raft-request.ts';
import type { LeaderRecord } from './core/leader.ts';
import { RULES } from './core/rewrite.ts';

const FORMAT = 1;
/** InternalRaftRequest: 1012 authenticate. */
const LOGIN_TAG = Buffer.of(0xa2, 0x3f);

/** The clusters that a record is about. */
export interface RecordOf {
  readonly source: bigint;
  readonly standby: bigint;
  /** Ours in the source, by which the standby came to have what it has. */
  readonly seat: bigint;
  /** Members of the source, for when it tells none any more. */
  readonly members: readonly bigint[];
}

/** What has to be known before both clusters are met. */
export interface RecordHead {
  /** undefined = an older release has written it. */
  readonly seat: bigint | undefined;
  readonly members: readonly bigint[];
  /** The standby was to go its own way: there is no way back. */
  readonly hasEnded: boolean;
}

/** undefined = there is no record, or none that can be read. Errors: DATA_DIR when the file can't be read. */
export async function readRecordHead(path: string): Promise<RecordHead | undefined> {
  const { seat, members, record } = (await readJson(path)) ?? {};
  if (!isRecord(record)) return undefined;
  const listed = Array.isArray(members) ? members : [];
  return {
    seat: parseId(seat),
    members: listed.map(parseId).filter(id => id !== undefined),
    hasEnded: record.ended !== undefined,
  };
}

/**
 * Reads what was written down of the standby's log. undefined = there is nothing, or nothing that can be gone on with: a record of other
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

/** undefined = there is none, or it is damaged. Errors: DATA_DIR when the file can't be read. */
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

/** Writes it durably. Errors: DATA_DIR. */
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
 * An entry of ours as it is written down. A login holds the token that a client gets: a member that is given an empty entry in its
 * place does not know the token, and has the client log in again.
 */
function keptOf(data: Uint8Array): Buffer {
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  if (!bytes.includes(LOGIN_TAG)) return bytes;
  const payload = decodePayload(data, { v2Requests: true });
  const isLogin = payload.kind === 'v3' && payload.request.kind === 'authenticate';
  return isLogin ? Buffer.alloc(0) : bytes;
}

/** A number that is none would be a place. */
function isRecord(value: unknown): value is LeaderRecord {
  const { term, places, ended = 0, owed = 0 } = (value ?? {}) as Partial<LeaderRecord>;
  if (!isPlace(term) || !isPlace(ended) || !isPlace(owed)) return false;
  if (places === undefined) return true;
  const { base, spans } = places;
  const areSpans =
    Array.isArray(spans) &&
    spans.length > 0 &&
    spans.every(span => isPlace(span.term) && isPlace(span.first) && isPlace(span.source));
  return areSpans && isPlace(base?.index) && isPlace(base?.term);
}

function isPlace(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

function unusable(path: string, error: unknown): SyncerError {
  return new SyncerError('DATA_DIR', `${path}: ${errorText(error)}`, {}, { cause: error });
}
