import { createReadStream } from 'node:fs';
import * as z from 'zod';
import { errorText, SyncerError, systemCode } from '../../base/errors/errors.ts';
import { replaceFile } from '../../base/util/files.ts';
import { mapRepeats } from '../../base/util/map-repeats.ts';
import { HEX_ID, NATURAL, validItems } from '../../base/util/stored-json.ts';
import type { EndReason } from '../core/end-reason.ts';
import { LogMap, type Span } from '../core/log-map.ts';
import { endReasonIn } from '../core/promotion-state.ts';
import { isLogin, isQuery } from '../core/proposal.ts';
import { REWRITE_RULES_VERSION } from '../core/rewrite.ts';
import type { LeaderRecord } from '../core/types.ts';

/*
 * Stores the leader's record: the raft state that etcd-syncer needs in order to lead the standby
 * again after a restart. It holds the term, the log map (which says what each index of the
 * standby's log holds, see core/log-map.ts), and the progress of a promotion. Without a usable
 * record, all members need a new snapshot.
 *
 * The log map includes the data of injected entries, which etcd-syncer added to the source's. They
 * are stored in base64, in each span's `own` field.
 */

const FORMAT = 1;
/** Used only while the log map omits source entries, which a reader of format 1 would misplace. */
const FORMAT_WITH_OMISSIONS = 2;
/**
 * Used only from the end of replication for a rehearsal. It has `rewriteRules` in place of `rules`,
 * because older releases check that field, and not the format, before they finish a promotion.
 */
const FORMAT_OF_REHEARSAL = 3;
/**
 * Like format 3, for a record with `jump` or `isSkipping`. An older release would skip too little, or
 * take a skipped revision for the last one that the source shares.
 */
const FORMAT_OF_LONG_SKIP = 4;
const WITH_REWRITE_RULES: readonly unknown[] = [FORMAT_OF_REHEARSAL, FORMAT_OF_LONG_SKIP];
const FORMATS: readonly unknown[] = [FORMAT, FORMAT_WITH_OMISSIONS, ...WITH_REWRITE_RULES];
/** Stored queries that are longer than this in base64 are read as empty entries. */
const MAX_QUERY_CHARS = 256;
/** InternalRaftRequest: 1012 authenticate. */
const LOGIN_TAG = Buffer.of(0xa2, 0x3f);

/**
 * Validates the record's numbers. Other fields are not checked. The stored names mean:
 *
 * - ended: the last source index replicated before a promotion.
 * - owed: the number of revisions that a failover has yet to skip.
 * - resetIndex: the index of the snapshot that cancelled the standby's watches in a failover.
 * - places: the log map, with one span per term.
 */
const RECORD = z.object({
  term: NATURAL,
  ended: NATURAL.optional(),
  owed: NATURAL.optional(),
  isSkipping: z.boolean().optional(),
  jump: NATURAL.optional(),
  resetIndex: NATURAL.optional(),
  keepsHistory: z.boolean().optional(),
  rehearsalMs: NATURAL.optional(),
  places: z
    .object({
      base: z.object({ index: NATURAL, term: NATURAL }),
      spans: z.array(z.object({ term: NATURAL, first: NATURAL, source: NATURAL })).min(1),
    })
    .optional(),
});
const MEMBER_IDS = validItems(HEX_ID).catch([]);

/** Identifies the clusters that a record belongs to. */
export interface RecordScope {
  readonly source: bigint;
  readonly standby: bigint;
  /**
   * The member ID of the learner through which the standby received its entries. Stored as `seat`.
   */
  readonly learner: bigint;
  /** The virtual member that leads; undefined if no session has led yet. */
  readonly leader?: bigint;
  /** The IDs of the source's members, for use when the source is unreachable. */
  readonly members: readonly bigint[];
}

/**
 * The fields of the file that are needed at startup, before the standby's cluster ID is known and
 * the whole record can be loaded.
 */
export interface RecordSummary {
  /** The learner's member ID; undefined in a record written by an older release. */
  readonly learner: bigint | undefined;
  /** The virtual member that led; likewise. */
  readonly leader: bigint | undefined;
  /** The term of the log map's last span; 0 if there is no log map. */
  readonly lastTerm: number;
  /** See `LogMap`; undefined without one that this release can use. */
  readonly requiredSourceIndex: number | undefined;
  readonly members: readonly bigint[];
  /** Present once replication has ended. The standby may not have its own leader yet. */
  readonly endReason: EndReason | undefined;
  /** The last source entry before that. */
  readonly endedAt?: number | undefined;
  readonly keepsHistory?: boolean | undefined;
}

/**
 * Returns undefined if the record is missing or corrupt. Throws DATA_DIR if the file cannot be
 * read, or describes a promotion that this release cannot finish.
 */
export async function readRecordSummary(path: string): Promise<RecordSummary | undefined> {
  const { rules, seat, leader, members, record } = (await readJson(path)) ?? {};
  if (!isLeaderRecord(record)) return undefined;
  if (record.ended !== undefined && rules !== REWRITE_RULES_VERSION) {
    const text = `${path}: a different release of etcd-syncer started to promote the standby; run that release to finish the promotion`;
    throw new SyncerError('DATA_DIR', text);
  }
  return {
    learner: HEX_ID.safeParse(seat).data,
    leader: HEX_ID.safeParse(leader).data,
    lastTerm: record.places?.spans.at(-1)?.term ?? 0,
    requiredSourceIndex:
      rules === REWRITE_RULES_VERSION ? record.places?.spans.at(-1)?.source : undefined,
    members: MEMBER_IDS.parse(members),
    endReason: endReasonIn(record),
    endedAt: record.ended,
    keepsHistory: record.keepsHistory,
  };
}

/**
 * Reads the leader's record. Returns undefined if it is missing or corrupt, or was written for
 * other clusters or under other rules for rewriting source entries (core/rewrite.ts). Throws
 * DATA_DIR if the file cannot be read.
 */
export async function readRecord(
  path: string,
  scope: Pick<RecordScope, 'source' | 'standby'>,
): Promise<LeaderRecord | undefined> {
  const { format, rules, source, standby, record } = (await readJson(path)) ?? {};
  const isSameClusters =
    source === scope.source.toString(16) && standby === scope.standby.toString(16);
  const isUsable = FORMATS.includes(format) && rules === REWRITE_RULES_VERSION && isSameClusters;
  return isUsable && isLeaderRecord(record) ? record : undefined;
}

/**
 * Returns the cluster IDs in a record of any release; undefined if it is missing or corrupt. Throws
 * DATA_DIR if the file cannot be read.
 */
export async function readRecordedClusters(
  path: string,
): Promise<Pick<RecordScope, 'source' | 'standby'> | undefined> {
  return z.object({ source: HEX_ID, standby: HEX_ID }).safeParse(await readJson(path)).data;
}

/** Returns `PromotionRecord.ended` for the contents of a file. */
export function endedIn(text: string | null | undefined): number | undefined {
  const record = text?.includes('"ended"') ? parseJson(text)?.record : undefined;
  return isLeaderRecord(record) ? record.ended : undefined;
}

/** Returns `RecordSummary.lastTerm` for the contents of a file; 0 if it is missing or corrupt. */
export function lastTermIn(text = ''): number {
  const record = parseJson(text)?.record;
  return isLeaderRecord(record) ? (record.places?.spans.at(-1)?.term ?? 0) : 0;
}

/**
 * Takes a promotion that has had no effect out of the record, together with the entries that it
 * injected. What remains is an outdated record, which is always safe. Throws DATA_DIR.
 */
export async function dropPromotion(path: string): Promise<void> {
  const clusters = await readRecordedClusters(path);
  const summary = await readRecordSummary(path);
  const record = clusters && (await readRecord(path, clusters));
  if (clusters === undefined || summary === undefined || record?.ended === undefined) return;
  const { term, places, ended } = record;
  const { learner = 0n, leader, members } = summary;
  const isEarlier = ({ source }: Span, i: number): boolean => i === 0 || source < ended;
  await writeRecord(
    path,
    { ...clusters, learner, members, ...(leader !== undefined && { leader }) },
    { term, places: places && { ...places, spans: places.spans.filter(isEarlier) } },
  );
}

/** Returns undefined if the file is missing or corrupt. */
async function readJson(path: string): Promise<Record<string, unknown> | undefined> {
  try {
    const json = parseJson(await readWithoutLongQueries(path));
    return WITH_REWRITE_RULES.includes(json?.format)
      ? { ...json, rules: json?.rewriteRules }
      : json;
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return undefined;
    throw dataDirError(path, error);
  }
}

/**
 * Older releases stored queries of any size, so their record may not fit in memory. No string in
 * the file contains a quote, which allows filtering it as a stream.
 */
async function readWithoutLongQueries(path: string): Promise<string> {
  const isLongQuery = (text: string): boolean =>
    text.length > MAX_QUERY_CHARS && isQuery(Buffer.from(text, 'base64'));
  const kept: Buffer[] = [];
  let unfinished = '';
  for await (const chunk of createReadStream(path, 'utf8') as AsyncIterable<string>) {
    const pieces = chunk.split('"');
    pieces[0] = unfinished + pieces[0];
    unfinished = pieces.pop() ?? '';
    // Unlike a substring, a buffer does not keep its whole chunk alive.
    kept.push(Buffer.from(pieces.map(piece => (isLongQuery(piece) ? '"' : `${piece}"`)).join('')));
  }
  return Buffer.concat(kept).toString() + unfinished;
}

function parseJson(text: string): Record<string, unknown> | undefined {
  try {
    return JSON.parse(text, (key, value) =>
      key === 'own' ? value.map((data: string) => Buffer.from(data, 'base64')) : value,
    );
  } catch {
    return undefined;
  }
}

/** Writes the record durably. Throws DATA_DIR on failure. */
export async function writeRecord(
  path: string,
  scope: RecordScope,
  record: LeaderRecord,
): Promise<void> {
  const text = JSON.stringify(
    {
      ...headerOf(record),
      source: scope.source.toString(16),
      standby: scope.standby.toString(16),
      seat: scope.learner.toString(16),
      leader: scope.leader?.toString(16),
      members: scope.members.map(id => id.toString(16)),
      record,
    },
    (key, value) =>
      key === 'own'
        ? mapRepeats(value, (data: Uint8Array) => redactLogin(data).toString('base64'))
        : value,
  );
  try {
    await replaceFile(path, `${text}\n`);
  } catch (error) {
    throw dataDirError(path, error);
  }
}

function headerOf({ places, rehearsalMs, jump, isSkipping }: LeaderRecord): object {
  if (jump !== undefined || isSkipping)
    return { format: FORMAT_OF_LONG_SKIP, rewriteRules: REWRITE_RULES_VERSION };
  if (rehearsalMs !== undefined)
    return { format: FORMAT_OF_REHEARSAL, rewriteRules: REWRITE_RULES_VERSION };
  const format = places && new LogMap(places).omitsEntries ? FORMAT_WITH_OMISSIONS : FORMAT;
  return { format, rules: REWRITE_RULES_VERSION };
}

/**
 * Returns the form in which an injected entry is stored. A login contains a client's token, so it
 * is stored as an empty entry. A member that receives the empty entry does not know the token, and
 * makes the client log in again.
 */
function redactLogin(data: Uint8Array): Buffer {
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  return bytes.includes(LOGIN_TAG) && isLogin(data) ? Buffer.alloc(0) : bytes;
}

function isLeaderRecord(value: unknown): value is LeaderRecord {
  return RECORD.safeParse(value).success;
}

function dataDirError(path: string, error: unknown): SyncerError {
  return new SyncerError('DATA_DIR', `${path}: ${errorText(error)}`, {}, { cause: error });
}
