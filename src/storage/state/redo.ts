import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';

/*
 * A redo log for the state's lmdb store. A write of very many keys would block the event loop as
 * one transaction, so `Store.commitInTurns` splits it into several. To keep it atomic across a
 * crash, the chunks are first stored as records in the meta table, followed by a commit record, and
 * only then applied.
 */

const TABLE_NAMES = ['key', 'lease', 'attachment'] as const;
export type TableName = (typeof TABLE_NAMES)[number];

/** One write to a table. An undefined `value` deletes the key. */
export interface TableWrite {
  readonly table: TableName;
  readonly key: ByteString;
  readonly value: Buffer | undefined;
}

/** A row of the meta table, which holds the state's metadata. */
export type MetaRow = readonly [name: string, text: string];

/**
 * Either one chunk of `writes`, or the commit record with the new metadata `rows`. Applying it is
 * idempotent.
 */
export interface Redo {
  readonly rows: readonly MetaRow[];
  readonly writes: readonly TableWrite[];
}

interface RedoJson {
  readonly rows: readonly MetaRow[];
  readonly tables: Readonly<Record<TableName, TableJson>>;
}

interface TableJson {
  readonly removed: ByteString[];
  /** Values are in base64. */
  readonly put: [key: ByteString, value: string][];
}

/** Writes per chunk, and so per transaction. This many take a few milliseconds. */
const CHUNK_WRITES = 5_000;

export function* inChunks(writes: Iterable<TableWrite>): Generator<TableWrite[]> {
  let chunk: TableWrite[] = [];
  for (const write of writes) {
    chunk.push(write);
    if (chunk.length < CHUNK_WRITES) continue;
    yield chunk;
    chunk = [];
  }
  if (chunk.length > 0) yield chunk;
}

/**
 * The name of the commit record, which is stored after all chunks. Without it, the chunks are
 * discarded.
 */
export const REDO_COMMIT = 'redo';

/** Returns the name under which a chunk is stored. Chunks are numbered from 1. */
export function redoName(chunk: number): string {
  return `redo/${chunk}`;
}

export function encodeRedo({ rows, writes }: Redo): string {
  const table = (): TableJson => ({ removed: [], put: [] });
  const tables = { key: table(), lease: table(), attachment: table() };
  for (const { table, key, value } of writes) {
    if (value === undefined) tables[table].removed.push(key);
    else tables[table].put.push([key, value.toString('base64')]);
  }
  return JSON.stringify({ rows, tables } satisfies RedoJson);
}

/** Throws STATE_DAMAGED if the record is malformed. */
export function decodeRedo(text: string): Redo {
  try {
    const { rows, tables } = JSON.parse(text) as RedoJson;
    const writes = TABLE_NAMES.flatMap(table => {
      const { removed, put } = tables[table];
      return [
        ...removed.map(key => ({ table, key, value: undefined })),
        ...put.map(([key, value]) => ({ table, key, value: Buffer.from(value, 'base64') })),
      ];
    });
    return { rows, writes };
  } catch (error) {
    const text = 'the redo record of an interrupted write is corrupt';
    throw new SyncerError('STATE_DAMAGED', text, {}, { cause: error });
  }
}
