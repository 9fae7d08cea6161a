import { join } from 'node:path';
import { errorText, SyncerError } from '../base/errors/errors.ts';
import { type ByteString, fromByteString, toByteString } from '../base/model/bytes.ts';
import type { KeyRange } from '../base/model/ranges.ts';
import { readIfExists, replaceFile } from '../base/util/files.ts';
import type { HistoryRecord } from './history-evidence.ts';
import type { HistoryFingerprint } from './history-fingerprint.ts';

const FILE = 'standing.json';
const FORMAT = 1;

/**
 * The stored form of WatchState: up to which revision the local copy of a watched source is
 * complete, and the evidence by which a restore of the source is detected. The file keeps older
 * names: `whole` is `completeUpTo`, `broken` is `hasGap`, `landmark` is `fingerprint`, and `raft`
 * is `history`.
 */
export interface WatchStateRecord {
  /** The watched ranges. */
  readonly ranges: readonly KeyRange[];
  /** No event is missing up to this revision. */
  readonly completeUpTo: number;
  /**
   * True when events after `completeUpTo` are known to be missing. All keys must be compared before
   * replication continues.
   */
  readonly hasGap: boolean;
  /**
   * The hash of a recent put, which a restored source would not reproduce; undefined = no key was
   * put yet.
   */
  readonly fingerprint: HistoryFingerprint | undefined;
  /** The source's last verified revision and raft position; undefined = it has not answered yet. */
  readonly history: HistoryRecord | undefined;
  /** True if the last comparison has shown that another member contradicts the watched one. */
  readonly isContradicted: boolean;
}

interface StoredJson {
  readonly format: number;
  readonly ranges: readonly (readonly [start: string, end: string | null])[];
  readonly whole: number;
  readonly broken: boolean;
  readonly landmark?: { readonly key: string; readonly revision: number; readonly hash: string };
  readonly contradicted?: true;
  /** Optional in format 1; older versions of etcd-syncer ignore it. */
  readonly raft?: {
    readonly revision: number;
    readonly index: number;
    readonly term: number;
    readonly member: string;
    readonly log_start: number;
  };
}

/** Reads standing.json; undefined = nothing has been watched yet. Throws DATA_DIR. */
export async function readWatchState(dir: string): Promise<WatchStateRecord | undefined> {
  const path = join(dir, FILE);
  try {
    const text = await readIfExists(path);
    if (text === undefined) return undefined;
    const {
      format,
      ranges,
      whole: completeUpTo,
      broken,
      landmark,
      contradicted,
      raft,
    } = JSON.parse(text) as StoredJson;
    if (format !== FORMAT) throw new Error(`unsupported format ${format}, expected ${FORMAT}`);
    return {
      ranges: ranges.map(([start, end]) => ({
        start: decode(start),
        end: end === null ? undefined : decode(end),
      })),
      completeUpTo,
      hasGap: broken,
      isContradicted: contradicted === true,
      fingerprint: landmark && { ...landmark, key: decode(landmark.key) },
      history: raft && {
        revision: raft.revision,
        index: raft.index,
        term: raft.term,
        memberId: raft.member,
        logStart: raft.log_start,
      },
    };
  } catch (error) {
    throw new SyncerError('DATA_DIR', `${path}: ${errorText(error)}`, {}, { cause: error });
  }
}

/** Replaces standing.json atomically. Throws DATA_DIR. */
export async function writeWatchState(dir: string, record: WatchStateRecord): Promise<void> {
  const path = join(dir, FILE);
  const { fingerprint, history } = record;
  const stored: StoredJson = {
    format: FORMAT,
    ranges: record.ranges.map(({ start, end }) => [
      encode(start),
      end === undefined ? null : encode(end),
    ]),
    whole: record.completeUpTo,
    broken: record.hasGap,
    ...(record.isContradicted && { contradicted: true }),
    ...(fingerprint === undefined
      ? {}
      : { landmark: { ...fingerprint, key: encode(fingerprint.key) } }),
    ...(history === undefined ? {} : { raft: storedHistory(history) }),
  };
  try {
    await replaceFile(path, JSON.stringify(stored));
  } catch (error) {
    throw new SyncerError('DATA_DIR', `${path}: ${errorText(error)}`, {}, { cause: error });
  }
}

function storedHistory(history: HistoryRecord): NonNullable<StoredJson['raft']> {
  const { revision, index, term, memberId, logStart } = history;
  return { revision, index, term, member: memberId, log_start: logStart };
}

export function areSameRanges(a: readonly KeyRange[], b: readonly KeyRange[]): boolean {
  const textOf = (ranges: readonly KeyRange[]): string =>
    JSON.stringify(ranges.map(({ start, end }) => [start, end ?? null]));
  return textOf(a) === textOf(b);
}

function encode(key: ByteString): string {
  return Buffer.from(fromByteString(key)).toString('base64');
}

function decode(text: string): ByteString {
  return toByteString(Buffer.from(text, 'base64'));
}
