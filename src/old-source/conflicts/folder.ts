import { createReadStream, existsSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { toByteString } from '../../base/model/bytes.ts';
import { decodeJson, NATURAL } from '../../base/util/stored-json.ts';
import {
  readSummaryFile,
  CHANGES_FILE,
  FORMAT,
  SNAPSHOT_FILE,
  SUMMARY,
  SUMMARY_FILE,
  type Summary,
} from '../../storage/saves/summary.ts';
import type { Change } from '../change.ts';

/* Reads a folder of saved writes, which may be damaged, or come from any release. */

/** Far above any --max-request-bytes in use, in base64 and with the key three times. */
const MAX_LINE_MIB = 256;
const NEWLINE = 0x0a;
const OPENING_BRACE = 0x7b;

/** Of the summaries without a kind, only a failback's compares the leases. */
const STORED = SUMMARY.extend({ format: z.literal(FORMAT), leases: NATURAL.optional() });
const KEY = {
  revision: NATURAL,
  key_base64: z.string().min(1),
  primary_mod_revision: NATURAL.optional(),
};
const LEASE = z
  .string()
  .regex(/^-?[0-9a-f]{1,16}$/)
  .transform(text => (text.startsWith('-') ? -BigInt(`0x${text.slice(1)}`) : BigInt(`0x${text}`)));
const LINE = z.discriminatedUnion('type', [
  z.object({ ...KEY, type: z.literal('put'), value_base64: z.string(), lease: LEASE }),
  z.object({
    ...KEY,
    type: z.literal('delete'),
    lease: LEASE.default(0n),
    lease_ended: z.boolean().optional(),
  }),
]);

/** A save that has writes of real clients. */
export interface Save extends Summary {
  readonly folder: string;
  readonly kind: 'failback' | 'catch-up' | 'overwrite';
  /** True if it also has a rehearsal's writes, which only the operator can tell from the others. */
  readonly needsKeyNames?: boolean;
}

export interface SavedChange extends Change {
  readonly lease: bigint;
  /** True for a deletion that no client has asked for. */
  readonly isExpiry: boolean;
}

/** Throws HISTORY_DAMAGED, or CONFIG_INVALID if the folder may have only a rehearsal's writes. */
export async function openSave(folder: string): Promise<Save> {
  const path = join(folder, SUMMARY_FILE);
  const bytes = await readSummaryFile(folder).catch((cause: unknown) => {
    if (existsSync(path)) throw damaged(path, `cannot be read: ${errorText(cause)}`);
    const text = `${folder} is not the folder of a finished save (${errorText(cause)}). \`etcd-syncer status\` names the service's saves, and a failback's is failback-TIME in the data directory`;
    throw new SyncerError('HISTORY_DAMAGED', text, {}, { cause });
  });
  const stored = decodeJson(STORED, bytes);
  if (stored === undefined) throw damaged(path, 'is damaged, or is from a newer release');
  const { format: _, leases, kind, ...summary } = stored;
  if (kind === 'rehearsal' && summary.reason !== undefined) {
    const needsKeyNames = summary.rehearsal_revision === undefined;
    return { ...summary, folder, kind: 'overwrite', needsKeyNames };
  }
  if (kind === 'rehearsal' || (kind === undefined && /-rehearsal(-\d+)?$/.test(folder))) {
    const text = `${folder} has the writes of a rehearsal's test, which do not belong at the primary`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  if (kind !== undefined) return { ...summary, folder, kind };
  if (leases === undefined) {
    const text = `${folder} may have the writes of a rehearsal's test, because an earlier release wrote it when a rehearsal or a promotion was taken back. If it was a real promotion, add "kind": "failback" to its ${SUMMARY_FILE}`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  return { ...summary, folder, kind: 'failback' };
}

/** True for the service's save of a replica, which lists no changes. */
export function isWholeSnapshot({ folder, kind, changes }: Save): boolean {
  return kind !== 'failback' && changes === 0 && !existsSync(join(folder, CHANGES_FILE));
}

/** Returns undefined if the save has none, or the operator has deleted it. */
export function findSnapshot({ folder }: Save): string | undefined {
  const path = join(folder, SNAPSHOT_FILE);
  return existsSync(path) ? path : undefined;
}

/**
 * Yields the lines of changes.jsonl. Throws HISTORY_DAMAGED if one is unreadable or missing. The
 * service may have died during its own save, which then has more than it counted, and a torn line.
 */
export async function* readChanges(save: Save): AsyncGenerator<SavedChange> {
  const path = join(save.folder, CHANGES_FILE);
  let count = 0;
  for await (const line of completeLines(path)) {
    count += 1;
    const change = decodeChange(line);
    if (change === undefined) throw damaged(path, `is damaged in line ${count}`);
    yield change;
  }
  if (count < save.changes)
    throw damaged(path, `is truncated: it has ${count} of ${save.changes} changes`);
}

function decodeChange(bytes: Uint8Array): SavedChange | undefined {
  const line = decodeJson(LINE, bytes);
  const key = line && decodeBase64(line.key_base64);
  if (line === undefined || key === undefined) return undefined;
  const known = {
    revision: line.revision,
    key: toByteString(key),
    lease: line.lease,
    primaryModRevision: line.primary_mod_revision,
  };
  if (line.type === 'delete')
    return { ...known, value: undefined, isExpiry: line.lease_ended === true };
  const value = decodeBase64(line.value_base64);
  return value && { ...known, value, isExpiry: false };
}

/** Node.js skips invalid characters, which would change the bytes without an error. */
function decodeBase64(text: string): Buffer | undefined {
  const bytes = Buffer.from(text, 'base64');
  return bytes.toString('base64') === text ? bytes : undefined;
}

async function* completeLines(path: string): AsyncGenerator<Buffer> {
  let parts: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const chunk of createReadStream(path) as AsyncIterable<Buffer>) {
      let start = 0;
      for (let end = chunk.indexOf(NEWLINE); end >= 0; end = chunk.indexOf(NEWLINE, start)) {
        yield Buffer.concat([...parts, chunk.subarray(start, end)]);
        [parts, bytes, start] = [[], 0, end + 1];
      }
      // A line that is no JSON object cannot be decoded anyway, so its beginning is enough.
      if (bytes === 0) parts = [chunk.subarray(start)];
      else if (parts[0]?.[0] === OPENING_BRACE) parts.push(chunk.subarray(start));
      bytes += chunk.length - start;
      if (bytes > MAX_LINE_MIB * 1024 ** 2)
        throw new Error(`a line is longer than the limit of ${MAX_LINE_MIB} MiB`);
    }
  } catch (error) {
    throw damaged(path, `cannot be read: ${errorText(error)}`);
  }
}

function damaged(path: string, problem: string): SyncerError {
  return new SyncerError('HISTORY_DAMAGED', `${path} ${problem}`);
}
