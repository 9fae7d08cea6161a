import { type FileHandle, mkdir, open, rm } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { errorText } from '../base/errors/errors.ts';
import { lackOfRoom } from '../base/util/files.ts';
import { WireError } from '../etcd/wire/cursor.ts';
import { SnapshotFront } from '../etcd/wire/snapshot-front.ts';
import { type Message, MessageType } from '../etcd/wire/types.ts';
import { RECEIVING } from '../storage/snapshot/pending-snapshots.ts';

/** A sender that is silent this long is cut off. The time that our own disk takes does not count. */
const IDLE_MS = 30_000;
/**
 * Our disk may be slow, but one that hangs must let the sender go: until it has sent the whole database, the source reuses no
 * page that is freed there, and its database grows.
 */
const TAKE_MS = 2 * 60_000;
/** Time limit for the checks before our answer, which read the whole file again. Meanwhile the leader trims no log. */
const CHECK_MS = 30 * 60_000;
/** Free disk space is checked again after this many bytes, since log and state grow on the same disk. */
const STRETCH_BYTES = 64 * 1024 * 1024;

const BBOLT_MAGIC = 0xed0cdaed;
const META_MAGIC_AT = 16;
const META_PAGE_SIZE_AT = 24;
const MIN_PAGE_BYTES = 1_024;
const MAX_PAGE_BYTES = 64 * 1024;
const MIN_PAGES = 4;

export interface SnapshotReceiverOptions {
  readonly dir: string;
  /** How many bytes are kept of the message in front of the database. */
  readonly maxMessageBytes: number;
  /** Size limit of a snapshot, in addition to the free disk space, which is checked during the transfer. */
  readonly maxSnapshotBytes: number;
  readonly isPeer: (id: bigint) => boolean;
}

export interface ReceivedSnapshot {
  readonly message: Message;
  readonly file: string;
  readonly bytes: number;
}

/** A snapshot is not taken through our own fault: the disk has failed, or has no room. */
export class NotTaken extends Error {
  constructor(cause: unknown) {
    super(errorText(cause), { cause });
  }
}

/**
 * Receives POST /raft/snapshot: u64 length, MsgSnap, then the raw bbolt file until the end of the body.
 * The file is fsynced and its meta pages are looked at; nothing is left behind on failure.
 *
 * When the file is too large, or the disk refuses it, the connection is ended at once: while a member sends, its database grows.
 *
 * Errors: WireError when the body is no snapshot of a member, NotTaken when the file could not be written, the stream's own
 * error when it broke off, and those of the file system for what comes after the last byte.
 */
export async function receiveSnapshot(
  request: IncomingMessage,
  options: SnapshotReceiverOptions,
): Promise<ReceivedSnapshot> {
  const body = new SnapshotBody(options);
  // Kept here: `request.socket` may be gone once the request is broken off.
  const { socket } = request;
  socket.setTimeout(IDLE_MS);
  try {
    for await (const chunk of request) {
      socket.setTimeout(TAKE_MS);
      await body.take(chunk as Buffer).catch((error: unknown) => {
        throw error instanceof WireError ? error : new NotTaken(error);
      });
      socket.setTimeout(IDLE_MS);
    }
    socket.setTimeout(CHECK_MS);
    if (!request.complete) throw new Error('the body was broken off');
    return await body.finish();
  } catch (error) {
    // Node.js reads no more and leaves the connection open: the sender would wait for ever.
    if (error instanceof NotTaken) socket.destroy();
    await body.remove();
    throw error;
  } finally {
    await body.close();
  }
}

/** The body of one snapshot on its way to the disk. */
class SnapshotBody {
  readonly #options: SnapshotReceiverOptions;
  readonly #path: string;
  readonly #front: SnapshotFront;
  #message: Message | undefined;
  #file: FileHandle | undefined;
  #bytes = 0;
  /** The file size up to which free disk space has been checked. */
  #roomBytes = 0;

  constructor(options: SnapshotReceiverOptions) {
    this.#options = options;
    const { maxMessageBytes: maxKeptBytes, maxSnapshotBytes: maxBytes } = options;
    this.#front = new SnapshotFront({ maxKeptBytes, maxBytes });
    this.#path = join(options.dir, `${RECEIVING}${Date.now()}.db`);
  }

  async take(chunk: Uint8Array): Promise<void> {
    if (this.#message !== undefined) {
      await this.#write(chunk);
      return;
    }
    const message = this.#front.take(chunk);
    if (message === undefined) return;
    this.#message = this.#checked(message);
    const rest = this.#front.rest();
    if (rest !== undefined) await this.#write(rest);
  }

  async finish(): Promise<ReceivedSnapshot> {
    if (this.#message === undefined) throw new WireError('not a snapshot message', 0);
    const file = await this.#opened();
    await checkDatabase(file, this.#bytes);
    await file.sync();
    return { message: this.#message, file: this.#path, bytes: this.#bytes };
  }

  /** May be called again. */
  async close(): Promise<void> {
    await this.#file?.close();
  }

  async remove(): Promise<void> {
    await rm(this.#path, { force: true });
  }

  /** Refuses anything but a member's MsgSnap, so that nothing is written for a stranger. */
  #checked(message: Message): Message {
    if (message.type !== MessageType.Snap || message.snapshot === undefined) {
      throw new WireError('not a snapshot message', 0);
    }
    if (!this.#options.isPeer(message.from)) throw new WireError('snapshot of a stranger', 0);
    return message;
  }

  async #write(chunk: Uint8Array): Promise<void> {
    this.#bytes += chunk.length;
    if (this.#bytes > this.#options.maxSnapshotBytes) {
      throw new Error(`a snapshot of more than ${this.#options.maxSnapshotBytes} bytes`);
    }
    const file = await this.#opened();
    if (this.#bytes > this.#roomBytes) await this.#requireRoom();
    await file.writeFile(chunk);
  }

  async #requireRoom(): Promise<void> {
    const lack = await lackOfRoom(this.#options.dir, STRETCH_BYTES);
    if (lack !== undefined) throw new Error(`no room to receive it: ${lack}`);
    this.#roomBytes = this.#bytes + STRETCH_BYTES;
  }

  async #opened(): Promise<FileHandle> {
    if (this.#file === undefined) {
      await mkdir(this.#options.dir, { recursive: true, mode: 0o700 });
      // Readable by us for the check, by nobody else.
      this.#file = await open(this.#path, 'wx+', 0o600);
    }
    return this.#file;
  }
}

/** A bbolt file starts with two meta pages; the first must carry its magic, and the size must be whole pages. */
async function checkDatabase(file: FileHandle, bytes: number): Promise<void> {
  const head = Buffer.alloc(META_PAGE_SIZE_AT + 4);
  const { bytesRead } = await file.read(head, 0, head.length, 0);
  if (bytesRead < head.length || head.readUInt32LE(META_MAGIC_AT) !== BBOLT_MAGIC) {
    throw new Error('not a bbolt database');
  }
  const pageSize = head.readUInt32LE(META_PAGE_SIZE_AT);
  if (pageSize < MIN_PAGE_BYTES || pageSize > MAX_PAGE_BYTES) {
    throw new Error(`database with pages of ${pageSize} bytes`);
  }
  if (bytes < MIN_PAGES * pageSize || bytes % pageSize !== 0) {
    throw new Error(`database of ${bytes} bytes with pages of ${pageSize} is cut off`);
  }
}
