import { createReadStream } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { pipeline } from 'node:stream';
import { crc32, createGunzip, createZstdDecompress } from 'node:zlib';
import { entries as tarEntries } from 'tar';
import { type Entry, openPromise as openZip, type ZipFile } from 'yauzl';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { startTask } from '../../base/tasks.ts';
import { formatBytes, formatCount } from '../../base/util/units.ts';
import { notBbolt, readFailed, snapshotDamaged } from '../../etcd/bbolt/errors.ts';
import { explainNotBbolt, formOf } from '../../etcd/bbolt/file-form.ts';
import { databaseBytesOf, HEAD_BYTES, isLeftover, severalDatabases } from './database-head.ts';

/*
 * Extracts the database from a compressed file or an archive. The input is untrusted, so the paths in
 * it appear only in messages, and no file is named after them. A database and a tar entry both declare
 * their size at their start, so a backup that is too large is refused before it has been expanded.
 */

const MAX_EXPANDED_BYTES = 128 * 1024 ** 3;
/** How far data may run past its declared size. etcd grows its file 16 MiB ahead of its use. */
const MAX_UNDECLARED_BYTES = 128 * 1024 ** 2;
const MAX_ENTRIES = 100_000;
const CHUNK_BYTES = 1024 ** 2;
const DECOMPRESSORS = { gzip: createGunzip, zstd: createZstdDecompress };

type Chunks = AsyncIterable<Uint8Array>;

export interface UnpackTarget {
  readonly path: string;
  readonly signal: AbortSignal;
  /** Throws unless this many bytes fit beside `path`. */
  requireSpace(bytes: number): Promise<void>;
}

interface ArchiveEntry {
  readonly name: string;
  /** The contents, or why they cannot be read. */
  readonly chunks: Chunks | 'sparse' | 'encrypted';
}

/**
 * Writes the only database in `file` to the target, and returns its name in the archive, if it has
 * one. The caller deletes the target, also after a failure.
 */
export async function unpackBackup(
  file: string,
  target: UnpackTarget,
): Promise<string | undefined> {
  const input = createReadStream(file, { highWaterMark: CHUNK_BYTES, signal: target.signal });
  try {
    await using stream = await PeekedStream.of(file, input);
    const form = formOf(stream.head)?.name;
    if (form === 'zip') return await extractFrom(file, zipEntriesOf(file), target);
    if (form !== 'gzip' && form !== 'zstd') return await extract(file, stream, target);
    const decompressor = DECOMPRESSORS[form]({ chunkSize: CHUNK_BYTES });
    // `pipeline` also passes an error to the decompressor's reader, so its callback has nothing to do.
    await using plain = await PeekedStream.of(
      file,
      pipeline(stream, decompressor, () => undefined),
    );
    return await extract(file, plain, target);
  } catch (error) {
    target.signal.throwIfAborted();
    if (error instanceof SyncerError || (error as NodeJS.ErrnoException).syscall !== undefined)
      throw readFailed(file, error);
    throw snapshotDamaged(file, undefined, `could not unpack it: ${errorText(error)}`);
  }
}

async function extract(
  file: string,
  stream: PeekedStream,
  target: UnpackTarget,
): Promise<string | undefined> {
  if (formOf(stream.head)?.name === 'tar')
    return await extractFrom(file, tarEntriesOf(stream), target);
  const bytes = await databaseBytesOf(file, stream.head);
  if (bytes === undefined) throw notBbolt(file, explainNotBbolt(stream.head));
  await writeDatabase(stream, bytes, target);
  return undefined;
}

async function extractFrom(
  file: string,
  entries: AsyncIterable<ArchiveEntry>,
  target: UnpackTarget,
): Promise<string> {
  let found: string | undefined;
  let hint: string | undefined;
  let count = 0;
  for await (const { name, chunks } of entries) {
    target.signal.throwIfAborted();
    count += 1;
    if (count > MAX_ENTRIES)
      throw notBbolt(file, `the archive has more than ${formatCount(MAX_ENTRIES)} files`);
    if (isLeftover(name)) continue;
    if (typeof chunks === 'string') {
      hint ??= `${JSON.stringify(name)} is ${chunks}, so extract the archive first`;
      continue;
    }
    await using stream = await PeekedStream.of(file, chunks);
    if (formOf(stream.head) !== undefined) hint ??= `extract ${JSON.stringify(name)} first`;
    const bytes = await databaseBytesOf(`${file}: ${JSON.stringify(name)}`, stream.head);
    if (bytes === undefined) continue;
    if (found !== undefined) throw severalDatabases(file, [found, name], 'extract one of them');
    await writeDatabase(stream, bytes, target);
    found = name;
  }
  if (found !== undefined) return found;
  throw notBbolt(file, `the archive has no plain etcd database${hint ? `: ${hint}` : ''}`);
}

async function writeDatabase(
  stream: PeekedStream,
  bytes: number,
  target: UnpackTarget,
): Promise<void> {
  stream.declare(bytes);
  await target.requireSpace(bytes);
  using task = startTask('unpacking the backup', 'bytes', bytes);
  async function* counted(): Chunks {
    for await (const chunk of stream) {
      task.advance(chunk.length);
      yield chunk;
    }
  }
  await writeFile(target.path, counted(), { flag: 'wx', mode: 0o600, signal: target.signal });
}

async function* tarEntriesOf(stream: PeekedStream): AsyncIterable<ArchiveEntry> {
  for await (const { path, type, size, body } of tarEntries(stream, { strict: true })) {
    stream.declare(size);
    // The body of a sparse file leaves out its holes, and PAX puts a map of them first.
    const isSparse = type === 'SparseFile' || path.includes('GNUSparseFile.');
    yield { name: path, chunks: isSparse ? 'sparse' : body };
  }
  // A member's database has no hash, so only the compression's checksum protects it. That follows the
  // archive's end, so the rest must be read.
  for await (const _ of stream);
}

async function* zipEntriesOf(file: string): AsyncIterable<ArchiveEntry> {
  const zip = await openZip(file, { autoClose: false });
  try {
    for await (const entry of zip.eachEntry())
      yield {
        name: entry.fileName,
        chunks: entry.isEncrypted() ? 'encrypted' : verifiedContent(zip, entry),
      };
  } finally {
    zip.close();
  }
}

/** yauzl leaves the checksum to its caller. */
async function* verifiedContent(zip: ZipFile, entry: Entry): Chunks {
  let checksum = 0;
  for await (const chunk of await zip.openReadStreamPromise(entry)) {
    checksum = crc32(chunk, checksum);
    yield chunk;
  }
  if (checksum !== entry.crc32) throw new Error('a checksum does not match');
}

/**
 * A stream whose start can be examined before it is read, and which may not run far past the sizes
 * that it has declared. A reader that stops early leaves the rest to the next.
 */
class PeekedStream implements Chunks, AsyncDisposable {
  readonly head: Buffer;
  readonly #file: string;
  readonly #rest: AsyncIterator<Uint8Array>;
  #isHeadRead = false;
  #declaredBytes = 0;
  #readBytes = 0;

  private constructor(file: string, head: Buffer, rest: AsyncIterator<Uint8Array>) {
    this.head = head;
    this.#file = file;
    this.#rest = rest;
  }

  static async of(file: string, chunks: Chunks): Promise<PeekedStream> {
    const rest = chunks[Symbol.asyncIterator]();
    const start: Uint8Array[] = [];
    for (let bytes = 0; bytes < HEAD_BYTES;) {
      const { done, value } = await rest.next();
      if (done) break;
      start.push(value);
      bytes += value.length;
    }
    return new PeekedStream(file, Buffer.concat(start), rest);
  }

  declare(bytes: number): void {
    this.#declaredBytes += bytes;
    if (this.#declaredBytes > MAX_EXPANDED_BYTES) {
      const text = `it expands to more than the limit of ${formatBytes(MAX_EXPANDED_BYTES)}`;
      throw notBbolt(this.#file, text);
    }
  }

  async *[Symbol.asyncIterator](): AsyncIterator<Uint8Array> {
    if (!this.#isHeadRead) {
      this.#isHeadRead = true;
      yield this.head;
    }
    for (let next = await this.#rest.next(); !next.done; next = await this.#rest.next()) {
      this.#readBytes += next.value.length;
      if (this.#readBytes > this.#declaredBytes + MAX_UNDECLARED_BYTES) {
        const text = `it expands far beyond the ${formatBytes(this.#declaredBytes)} that its contents declare`;
        throw snapshotDamaged(this.#file, undefined, text);
      }
      yield next.value;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#rest.return?.();
  }
}
