import { redactEntries, withPasswordHash } from '../../etcd/wire/redact-passwords.ts';
import { type Entry, type Message, MessageType } from '../../etcd/wire/types.ts';

/**
 * Returns a bcrypt hash for each password, or undefined for one that cannot be hashed. Wipes the
 * passwords and never rejects.
 */
export type HashPasswords = (
  passwords: readonly Uint8Array[],
) => Promise<readonly (string | undefined)[]>;

/**
 * Limit on the entries queued while passwords are hashed. The leader resends whatever is dropped.
 */
const MAX_WAITING_BYTES = 16 * 1024 * 1024;
/** Passwords to hash before delivering the finished part of an append: about one second of work. */
const PASSWORDS_PER_PART = 8;
/** Number of hashes cached for entries that the leader resends. */
const MAX_CACHED_HASHES = 4_096;

interface QueuedMessage {
  readonly message: Message;
  readonly bytes: number;
  /** Keyed by the position of the password's entry in the message. */
  readonly passwords: ReadonlyMap<number, Uint8Array>;
}

/** The hash of an entry's password; undefined if it could not be hashed. */
interface CachedHash {
  readonly term: number;
  readonly hash: string | undefined;
}

/**
 * Removes passwords and tokens from incoming entries before anything stores them. Members up to 3.4
 * log passwords in plain text; each is replaced with its hash. Hashing is slow, so later appends
 * are queued to preserve their order, and an append with many passwords is delivered in parts.
 * Hashes are cached, because a leader resends unacknowledged appends.
 */
export class PasswordRedactor {
  readonly #hash: HashPasswords;
  readonly #deliver: (message: Message) => void;
  readonly #waiting: QueuedMessage[] = [];
  /** Keyed by entry index, oldest first. */
  readonly #cache = new Map<number, CachedHash>();
  #bytes = 0;
  #isStopped = false;

  constructor(hash: HashPasswords, deliver: (message: Message) => void) {
    this.#hash = hash;
    this.#deliver = deliver;
  }

  /**
   * Delivers the message immediately, unless it contains a password or is an append that must queue
   * after one that does.
   */
  push(received: Message): void {
    const passwords = new Map<number, Uint8Array>();
    const message = withoutSecrets(received, passwords);
    // Only appends queue. Unanswered heartbeats would make the learner look dead to the leader, and
    // raft tolerates reordering.
    const canSkipQueue = message.type !== MessageType.App || this.#waiting.length === 0;
    if (passwords.size === 0 && canSkipQueue) {
      this.#deliver(message);
      return;
    }
    const bytes = bytesOf(message.entries);
    if (this.#waiting.length > 0 && this.#bytes + bytes > MAX_WAITING_BYTES) {
      for (const password of passwords.values()) password.fill(0);
      return;
    }
    this.#waiting.push({ message, bytes, passwords });
    this.#bytes += bytes;
    if (this.#waiting.length === 1) void this.#deliverAll();
  }

  /** Stops delivery and drops the queued messages. */
  stop(): void {
    this.#isStopped = true;
  }

  async #deliverAll(): Promise<void> {
    for (let next = this.#waiting[0]; next !== undefined; next = this.#waiting[0]) {
      for (const part of partsOf(next)) {
        const hashed = await this.#withHashes(part);
        if (this.#isStopped) return;
        this.#deliver(hashed);
      }
      this.#waiting.shift();
      this.#bytes -= next.bytes;
    }
  }

  async #withHashes({ message, passwords }: Omit<QueuedMessage, 'bytes'>): Promise<Message> {
    if (passwords.size === 0) return message;
    const entries = [...message.entries];
    const uncached = new Map<Entry, Uint8Array>();
    for (const [position, password] of passwords) {
      const entry = entries[position] as Entry;
      if (this.#cache.get(entry.index)?.term === entry.term) password.fill(0);
      else uncached.set(entry, password);
    }
    if (uncached.size > 0)
      this.#cacheHashes([...uncached.keys()], await this.#hash([...uncached.values()]));
    for (const position of passwords.keys()) {
      const entry = entries[position] as Entry;
      const hash = this.#cache.get(entry.index)?.hash;
      if (hash !== undefined)
        entries[position] = { ...entry, data: withPasswordHash(entry.data, hash) };
    }
    return { ...message, entries };
  }

  #cacheHashes(entries: readonly Entry[], hashes: readonly (string | undefined)[]): void {
    for (const [i, { index, term }] of entries.entries()) {
      this.#cache.delete(index);
      this.#cache.set(index, { term, hash: hashes[i] });
    }
    for (const oldest of this.#cache.keys()) {
      if (this.#cache.size <= MAX_CACHED_HASHES) break;
      this.#cache.delete(oldest);
    }
  }
}

/** Splits an append into parts with few passwords each. Other messages are not split. */
function* partsOf({ message, passwords }: QueuedMessage): Generator<Omit<QueuedMessage, 'bytes'>> {
  if (message.type !== MessageType.App) {
    yield { message, passwords };
    return;
  }
  let { index, logTerm } = message;
  let from = 0;
  let partPasswords = new Map<number, Uint8Array>();
  const partUpTo = (to: number): Omit<QueuedMessage, 'bytes'> => {
    const entries = message.entries.slice(from, to);
    return { message: { ...message, index, logTerm, entries }, passwords: partPasswords };
  };
  for (const [position, { index: at, term }] of message.entries.entries()) {
    const password = passwords.get(position);
    if (password !== undefined) partPasswords.set(position - from, password);
    if (partPasswords.size < PASSWORDS_PER_PART || position === message.entries.length - 1)
      continue;
    yield partUpTo(position + 1);
    [index, logTerm, from, partPasswords] = [at, term, position + 1, new Map()];
  }
  yield partUpTo(message.entries.length);
}

/** Modifying the entries is safe, because the learner never forwards them to another member. */
function withoutSecrets(message: Message, passwords: Map<number, Uint8Array>): Message {
  if (message.entries.length === 0) return message;
  const entries = redactEntries(message.entries, (position, password) => {
    // If the field occurs twice, the last occurrence wins.
    passwords.get(position)?.fill(0);
    passwords.set(position, password);
  });
  return { ...message, entries };
}

function bytesOf(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const { data } of entries) bytes += data.length;
  return bytes;
}
