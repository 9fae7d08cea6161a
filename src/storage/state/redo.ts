import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';

const TABLE_NAMES = ['key', 'lease', 'attachment'] as const;
export type TableName = (typeof TABLE_NAMES)[number];

/** One write to a table; `value` undefined = the key is removed. */
export interface TableWrite {
  readonly table: TableName;
  readonly key: ByteString;
  readonly value: Buffer | undefined;
}

/** A row of the meta table, which holds the small values of the state. */
export type MetaRow = readonly [name: string, text: string];

/**
 * A redo record of a write that takes several transactions: one of its pieces, stored before it is applied, or the
 * record that commits the pieces. Applying it again changes nothing.
 */
export interface Redo {
  readonly rows: readonly MetaRow[];
  readonly writes: readonly TableWrite[];
}

interface Json {
  readonly rows: readonly MetaRow[];
  readonly tables: Readonly<Record<TableName, TableJson>>;
}

interface TableJson {
  readonly removed: ByteString[];
  /** Values in base64. */
  readonly put: [key: ByteString, value: string][];
}

/** Writes of one transaction, and of one piece: some milliseconds. */
const PIECE = 5_000;

export function* inPieces(writes: Iterable<TableWrite>): Generator<TableWrite[]> {
  let piece: TableWrite[] = [];
  for (const write of writes) {
    piece.push(write);
    if (piece.length < PIECE) continue;
    yield piece;
    piece = [];
  }
  if (piece.length > 0) yield piece;
}

/** Name of the commit record, which is stored after all pieces: without it they count for nothing. */
export const REDO_COMMIT = 'redo';

/** Name under which a piece is stored; the first is 1. */
export function redoName(piece: number): string {
  return `redo/${piece}`;
}

export function encodeRedo({ rows, writes }: Redo): string {
  const table = (): TableJson => ({ removed: [], put: [] });
  const tables = { key: table(), lease: table(), attachment: table() };
  for (const { table, key, value } of writes) {
    if (value === undefined) tables[table].removed.push(key);
    else tables[table].put.push([key, value.toString('base64')]);
  }
  return JSON.stringify({ rows, tables } satisfies Json);
}

/** Errors: STATE_DAMAGED. */
export function decodeRedo(text: string): Redo {
  try {
    const { rows, tables } = JSON.parse(text) as Json;
    const writes = TABLE_NAMES.flatMap(table => {
      const { removed, put } = tables[table];
      return [
        ...removed.map(key => ({ table, key, value: undefined })),
        ...put.map(([key, value]) => ({ table, key, value: Buffer.from(value, 'base64') })),
      ];
    });
    return { rows, writes };
  } catch (error) {
    const text = 'a write that was broken off cannot be read';
    throw new SyncerError('STATE_DAMAGED', text, {}, { cause: error });
  }
}
