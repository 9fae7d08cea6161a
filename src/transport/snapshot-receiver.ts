import { type FileHandle, mkdir, open, rm } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { errorText } from '../base/errors/errors.ts';
import { diskSpaceShortage } from '../base/util/files.ts';
import { WriteBehind } from '../base/util/write-behind.ts';
import { WireError } from '../etcd/wire/cursor.ts';
import { SnapshotMessageParser } from '../etcd/wire/snapshot-message-parser.ts';
import { type Message, MessageType } from '../etcd/wire/types.ts';
import { RECEIVING_PREFIX } from '../storage/snapshot/pending-snapshots.ts';
import type { SnapshotObserver } from './types.ts';

/**
 * A sender that is silent for this long is disconnected. Time spent writing to the local disk does
 * not count.
 */
const IDLE_MS = 30_000;
/**
 * Timeout for one disk write. A slow disk is tolerated, but a hung one must release the sender:
 * until the transfer ends, the source cannot reuse freed pages, so its database grows.
 */
const WRITE_TIMEOUT_MS = 2 * 60_000;
/**
 * Timeout for the checks before responding, which read the whole file again. The leader does not
 * compact its log in the meantime.
 */
const CHECK_TIMEOUT_MS = 30 * 60_000;
/**
 * Free disk space is checked again after this many bytes, since the log and the state grow on the
 * same disk.
 */
const SPACE_CHECK_BYTES = 64 * 1024 * 1024;

const BBOLT_MAGIC = 0xed0cdaed;
const META_MAGIC_AT = 16;
const META_PAGE_SIZE_AT = 24;
const META_PAGE_COUNT_AT = 56;
const META_BYTES = 64;
const MIN_PAGE_BYTES = 1_024;
const MAX_PAGE_BYTES = 64 * 1024;
const MIN_PAGES = 4;

export interface SnapshotReceiverOptions {
  readonly dir: string;
  /** Maximum number of bytes kept of the message that precedes the database. */
  readonly maxMessageBytes: number;
  /** Maximum snapshot size. Free disk space is checked separately during the transfer. */
  readonly maxSnapshotBytes: number;
  readonly isPeer: (id: bigint) => boolean;
}

export interface ReceivedSnapshot {
  readonly message: Message;
  readonly file: string;
  readonly bytes: number;
}

/** A snapshot could not be stored for a local reason, such as a failed or full disk. */
export class SnapshotWriteError extends Error {
  constructor(cause: unknown) {
    super(errorText(cause), { cause });
  }
}

/**
 * Receives the body of POST /raft/snapshot: u64 length, MsgSnap, then the raw bbolt file. The
 * file's header and size are checked and it is fsynced. On failure it is removed.
 *
 * If the file is too large or cannot be written, the connection is closed immediately, because a
 * member's database grows for as long as it is sending.
 *
 * Throws WireError if the body is not a snapshot from a member, and SnapshotWriteError if the file
 * could not be written. An interrupted stream, or a file system failure after the last byte, throws
 * its own error.
 */
export async function receiveSnapshot(
  request: IncomingMessage,
  options: SnapshotReceiverOptions,
  observer?: SnapshotObserver,
): Promise<ReceivedSnapshot> {
  const body = new SnapshotBody(options);
  // Save the socket now: `request.socket` may be unset once the request is aborted.
  const { socket } = request;
  socket.setTimeout(IDLE_MS);
  try {
    let readyMs: number | undefined;
    for await (const chunk of request) {
      const waitedMs = readyMs === undefined ? 0 : performance.now() - readyMs;
      socket.setTimeout(WRITE_TIMEOUT_MS);
      await body.feed(chunk as Buffer).catch((error: unknown) => {
        throw error instanceof WireError ? error : new SnapshotWriteError(error);
      });
      const { message, bytes, totalBytes } = body;
      if (observer !== undefined && message !== undefined && bytes > 0) {
        socket.setTimeout(0);
        await observer({ message, data: chunk as Buffer, bytes, totalBytes, waitedMs });
        if (socket.destroyed) throw new Error('the connection was closed');
        readyMs = performance.now();
      }
      socket.setTimeout(IDLE_MS);
    }
    socket.setTimeout(CHECK_TIMEOUT_MS);
    if (!request.complete) throw new Error('the request body was interrupted');
    return await body.finish();
  } catch (error) {
    // Node.js stops reading but leaves the connection open, so the sender would wait forever.
    if (error instanceof SnapshotWriteError) socket.destroy();
    await body.remove();
    throw error;
  } finally {
    await body.close();
  }
}

interface OpenFile {
  readonly handle: FileHandle;
  readonly writer: WriteBehind;
}

/** Writes the body of one snapshot request to disk. */
class SnapshotBody {
  readonly #options: SnapshotReceiverOptions;
  readonly #path: string;
  readonly #parser: SnapshotMessageParser;
  #message: Message | undefined;
  #file: OpenFile | undefined;
  #bytes = 0;
  /** The first META_BYTES of the database. */
  #head = Buffer.alloc(0);
  /** The file size up to which free disk space has been checked. */
  #spaceCheckedBytes = 0;

  constructor(options: SnapshotReceiverOptions) {
    this.#options = options;
    const { maxMessageBytes: maxKeptBytes, maxSnapshotBytes: maxBytes } = options;
    this.#parser = new SnapshotMessageParser({ maxKeptBytes, maxBytes });
    this.#path = join(options.dir, `${RECEIVING_PREFIX}${Date.now()}.db`);
  }

  get message(): Message | undefined {
    return this.#message;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The request has no Content-Length. This figure is unverified, and serves only for estimates. */
  get totalBytes(): number {
    const head = this.#head;
    if (head.length < META_BYTES) return 0;
    return head.readUInt32LE(META_PAGE_SIZE_AT) * head.readUInt32LE(META_PAGE_COUNT_AT);
  }

  async feed(chunk: Uint8Array): Promise<void> {
    if (this.#message !== undefined) {
      await this.#write(chunk);
      return;
    }
    const message = this.#parser.feed(chunk);
    if (message === undefined) return;
    this.#message = this.#validateMessage(message);
    const rest = this.#parser.rest();
    if (rest !== undefined) await this.#write(rest);
  }

  async finish(): Promise<ReceivedSnapshot> {
    if (this.#message === undefined) throw new WireError('not a snapshot message', 0);
    const { handle, writer } = await this.#openFile();
    await writer.end();
    await checkDatabase(handle, this.#bytes);
    return { message: this.#message, file: this.#path, bytes: this.#bytes };
  }

  /** Idempotent. */
  async close(): Promise<void> {
    await this.#file?.handle.close();
  }

  async remove(): Promise<void> {
    await rm(this.#path, { force: true });
  }

  /** Accepts only a member's MsgSnap, so that nothing is written to disk for an unknown sender. */
  #validateMessage(message: Message): Message {
    if (message.type !== MessageType.Snap || message.snapshot === undefined) {
      throw new WireError('not a snapshot message', 0);
    }
    if (!this.#options.isPeer(message.from))
      throw new WireError('snapshot from an unknown member', 0);
    return message;
  }

  async #write(chunk: Uint8Array): Promise<void> {
    if (this.#bytes < META_BYTES)
      this.#head = Buffer.concat([this.#head, chunk.subarray(0, META_BYTES)]);
    this.#bytes += chunk.length;
    if (this.#bytes > this.#options.maxSnapshotBytes) {
      throw new Error(`the snapshot exceeds the limit of ${this.#options.maxSnapshotBytes} bytes`);
    }
    const { writer } = this.#file ?? (await this.#openFile());
    if (this.#bytes > this.#spaceCheckedBytes) await this.#checkDiskSpace();
    await writer.write(chunk);
  }

  async #checkDiskSpace(): Promise<void> {
    const shortage = await diskSpaceShortage(this.#options.dir, SPACE_CHECK_BYTES);
    if (shortage !== undefined)
      throw new Error(`not enough disk space for the snapshot: ${shortage}`);
    this.#spaceCheckedBytes = this.#bytes + SPACE_CHECK_BYTES;
  }

  async #openFile(): Promise<OpenFile> {
    if (this.#file === undefined) {
      await mkdir(this.#options.dir, { recursive: true, mode: 0o700 });
      // Opened for reading too, for the check. Only the owner has access.
      const handle = await open(this.#path, 'wx+', 0o600);
      this.#file = { handle, writer: new WriteBehind(handle) };
    }
    return this.#file;
  }
}

/**
 * A quick sanity check: the first meta page must have bbolt's magic, and the file must consist of
 * whole pages.
 */
async function checkDatabase(file: FileHandle, bytes: number): Promise<void> {
  const head = Buffer.alloc(META_PAGE_SIZE_AT + 4);
  const { bytesRead } = await file.read(head, 0, head.length, 0);
  if (bytesRead < head.length || head.readUInt32LE(META_MAGIC_AT) !== BBOLT_MAGIC) {
    throw new Error('not a bbolt database');
  }
  const pageSize = head.readUInt32LE(META_PAGE_SIZE_AT);
  if (pageSize < MIN_PAGE_BYTES || pageSize > MAX_PAGE_BYTES) {
    throw new Error(`the database has an invalid page size of ${pageSize} bytes`);
  }
  if (bytes < MIN_PAGES * pageSize || bytes % pageSize !== 0) {
    throw new Error(`the database is truncated: ${bytes} bytes with a page size of ${pageSize}`);
  }
}
