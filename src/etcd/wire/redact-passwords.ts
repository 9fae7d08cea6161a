import { allocateOffHeap } from '../../base/model/bytes.ts';
import { Reader, WireError, WireType, Writer } from './cursor.ts';
import { decodeUserAdd } from './requests/auth.ts';
import { type Entry, EntryType } from './types.ts';

/*
 * Removes plaintext passwords and tokens from the source's entries before etcd-syncer stores them.
 * The caller can hash a removed password and add the hash with `withPasswordHash`, so that the user
 * can still be replicated. These request fields carry secrets:
 *
 *   1012 authenticate               2 password (no member sets it), 3 simple_token
 *   1100 auth_user_add              2 password (3.4; from 3.5 on, a bcrypt hash in another field)
 *   1103 auth_user_change_password  2 password (likewise)
 */
const SECRETS: ReadonlyMap<number, ReadonlySet<number>> = new Map([
  [1012, new Set([2, 3])],
  [1100, new Set([2])],
  [1103, new Set([2])],
]);

/** The field in which those requests carry the base64 password hash, from 3.5 on. */
const HASHES: ReadonlyMap<number, number> = new Map([
  [1100, 4],
  [1103, 3],
]);

const USER_ADD = 1100;

/** bcrypt uses at most this many bytes of a password. */
export const MAX_PASSWORD_BYTES = 72;
/**
 * A secret is replaced by asterisks: 1 if it has up to 72 bytes, and 73 if it is longer, because
 * some releases reject such a password and applying the entry must reproduce that. One extra
 * asterisk marks the accompanying hash as computed by etcd-syncer.
 */
const ASTERISK = 0x2a;

/** Receives a copy of a password and the position of its entry in the list. */
type OnPassword = (position: number, password: Uint8Array) => void;

/**
 * Returns the entries with passwords and tokens redacted. Entries without secrets are returned as
 * the same objects. Index, term and type are preserved, which is all that raft compares. The
 * original secrets are zeroed in place, because the network buffers would otherwise hold them until
 * their memory is reused.
 */
export function redactEntries(
  entries: readonly Entry[],
  onPassword: OnPassword = () => undefined,
): readonly Entry[] {
  let position = 0;
  // Share one closure across all entries, since almost none of them contains a secret.
  const reportPassword = (password: Uint8Array): void => onPassword(position, password);
  return entries.map((entry, i) => {
    if (entry.type !== EntryType.Normal) return entry;
    position = i;
    const data = redactPasswords(entry.data, reportPassword);
    return data === entry.data ? entry : { ...entry, data };
  });
}

/**
 * True if this redacted password marks the accompanying hash as computed by etcd-syncer. The mark
 * is needed because 3.4 ignores the hash field, so any other hash in its log is not the one that
 * its members store.
 */
export function hasLocalHashMarker(password: Uint8Array): boolean {
  const isMarker = password.length === 2 || password.length === MAX_PASSWORD_BYTES + 2;
  return isMarker && password.every(byte => byte === ASTERISK);
}

/**
 * Adds a password hash to a redacted entry's data, in the field that 3.5 and later use. An extra
 * asterisk in the password marks the hash as computed by etcd-syncer.
 */
export function withPasswordHash(data: Uint8Array, hash: string): Uint8Array {
  return redactFields(data, (field, bytes) => {
    const hashField = HASHES.get(field);
    if (hashField === undefined) return undefined;
    const writer = new Writer(bytes.length + 2 * hash.length);
    writer.raw(
      redactFields(bytes, (inner, { length }) => (inner === 2 ? asterisks(length + 1) : undefined)),
    );
    writer.textField(hashField, Buffer.from(hash).toString('base64'));
    return writer.finish();
  });
}

/**
 * Returns a normal entry's data with each non-empty password or token replaced by one asterisk, or
 * by 73 if it exceeds bcrypt's limit. The secrets in `data` itself are zeroed. Data that has no
 * secrets, or is not a request, is returned unchanged.
 */
export function redactPasswords(
  data: Uint8Array,
  onPassword: (password: Uint8Array) => void = () => undefined,
): Uint8Array {
  try {
    if (!hasSecrets(data)) return data;
    return redactFields(data, (field, bytes) => redactRequest(field, bytes, onPassword));
  } catch (error) {
    if (error instanceof WireError) return data;
    throw error;
  }
}

/** A cheap check of the tags alone, since nearly every entry is some other kind of request. */
function hasSecrets(data: Uint8Array): boolean {
  const reader = new Reader(data);
  while (!reader.done) {
    const tag = reader.tag();
    if ((tag & 7) === WireType.Bytes && SECRETS.has(tag >>> 3)) return true;
    reader.skip(tag);
  }
  return false;
}

function redactRequest(
  field: number,
  bytes: Uint8Array,
  onPassword: (password: Uint8Array) => void,
): Uint8Array | undefined {
  const secrets = SECRETS.get(field);
  if (secrets === undefined) return undefined;
  const needsHash = HASHES.has(field) && !(field === USER_ADD && addsWithoutPassword(bytes));
  return redactFields(bytes, (inner, secret) => {
    if (!secrets.has(inner) || secret.length === 0) return undefined;
    if (needsHash) onPassword(copyOutsideOfHeap(secret));
    secret.fill(0);
    return asterisks(secret.length > MAX_PASSWORD_BYTES ? MAX_PASSWORD_BYTES + 1 : 1);
  });
}

/**
 * True if the user is added with `no_password`. Every etcd version leaves the password in such a
 * request and ignores it, and hashing it would stall the log for several hundred milliseconds.
 */
function addsWithoutPassword(request: Uint8Array): boolean {
  try {
    const decoded = decodeUserAdd(new Reader(request));
    return decoded.kind === 'user-add' && decoded.noPassword === true;
  } catch (error) {
    // Malformed options must not prevent the password from being wiped.
    if (error instanceof WireError) return false;
    throw error;
  }
}

function asterisks(count: number): Uint8Array {
  return new Uint8Array(count).fill(ASTERISK);
}

function copyOutsideOfHeap(bytes: Uint8Array): Uint8Array {
  const copy = allocateOffHeap(bytes.length);
  copy.set(bytes);
  return copy;
}

/**
 * Copies a message, substituting each length-delimited field for which `replacement` returns a
 * value.
 */
function redactFields(
  message: Uint8Array,
  replacement: (field: number, bytes: Uint8Array) => Uint8Array | undefined,
): Uint8Array {
  const reader = new Reader(message);
  const writer = new Writer(message.length);
  while (!reader.done) {
    const start = reader.pos;
    const tag = reader.tag();
    if ((tag & 7) !== WireType.Bytes) {
      reader.skip(tag);
      writer.raw(message.subarray(start, reader.pos));
      continue;
    }
    const bytes = reader.slice();
    const replaced = replacement(tag >>> 3, bytes);
    if (replaced === undefined) writer.raw(message.subarray(start, reader.pos));
    else writer.bytesField(tag >>> 3, replaced);
  }
  return writer.finish();
}
