import { open } from 'node:fs/promises';
import { DatabaseWriter, type Element } from '../../etcd/bbolt/database-writer.ts';
import { writeKeyValue } from '../../etcd/wire/backend-encode.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { BucketName, writeRowKey } from '../../storage/snapshot/schema.ts';
import { type KeyWrite, type Replay, writesOf } from '../replay/replay.ts';
import type { Position } from '../replay/target.ts';

const BATCH_BYTES = 256 * 1024;

/**
 * Replays up to `position`, and writes the rows that etcd added on the way to a database of their
 * own. Which of them a compaction removes is known only at the end.
 */
export async function writeNewRows(
  replay: Replay,
  { kind, at }: Position,
  path: string,
): Promise<void> {
  async function* batches(): AsyncGenerator<readonly Element[]> {
    let batch = new RowBatch();
    const entries = kind === 'index' ? replay.entries(at) : replay.entries(undefined, at);
    for await (const { entry, changes, revision } of entries) {
      if (kind === 'revision' && revision > at) break;
      // The base has these rows already.
      if (entry === undefined) continue;
      let sub = 0;
      for (const write of writesOf(changes)) {
        batch.add(write, revision, sub);
        sub += 1;
        if (!batch.isFull) continue;
        yield batch.finish();
        batch = new RowBatch();
      }
    }
    yield batch.finish();
  }
  await using handle = await open(path, 'wx+', 0o600);
  const database = new DatabaseWriter(handle);
  for (const name of Object.values(BucketName))
    await database.bucket(name, name === BucketName.Key ? batches() : []);
  await database.end();
}

/** Encodes rows into one buffer, because a buffer for each would cost more than the replay. */
class RowBatch {
  readonly #writer = new Writer(1.25 * BATCH_BYTES);
  readonly #rows: Omit<Element, 'bytes'>[] = [];

  get isFull(): boolean {
    return this.#writer.length >= BATCH_BYTES;
  }

  add({ key, record }: KeyWrite, revision: number, sub: number): void {
    const writer = this.#writer;
    const start = writer.length;
    writeRowKey(writer, revision, sub, record === undefined);
    const keySize = writer.length - start;
    writeKeyValue(writer, key, record);
    this.#rows.push({ start, keySize, valueSize: writer.length - start - keySize });
  }

  finish(): Element[] {
    const bytes = this.#writer.take();
    return this.#rows.map(({ start, keySize, valueSize }) => ({
      bytes,
      start,
      keySize,
      valueSize,
    }));
  }
}
