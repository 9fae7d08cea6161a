import { bytesOutsideOfHeap } from '../../base/model/bytes.ts';
import { Reader, WireError, WireType, Writer } from './cursor.ts';
import { decodeUserAdd } from './requests/auth.ts';
import { type Entry, EntryType } from './types.ts';

/*
 * Where requests carry secrets in clear
 *
 *   1012 authenticate               2 password (no member fills it), 3 simple_token
 *   1100 auth_user_add              2 password (3.4; from 3.5 on a bcrypt hash in another field)
 *   1103 auth_user_change_password  2 password (likewise)
 */
const SECRETS: ReadonlyMap<number, ReadonlySet<number>> = new Map([
  [1012, new Set([2, 3])],
  [1100, new Set([2])],
  [1103, new Set([2])],
]);

/** Where those requests hold the hash of their password, in base64, from 3.5 on. */
const HASHES: ReadonlyMap<number, number> = new Map([
  [1100, 4],
  [1103, 3],
]);

const USER_ADD = 1100;

/** The most bytes of a password that bcrypt uses. */
export const MAX_PASSWORD_BYTES = 72;
/** Secrets become asterisks: 1 for up to 72 bytes, 73 for more; one more means that the hash beside it is ours. */
const ASTERISK = 0x2a;

/** Called with a copy of a password, and the position of its entry in the list. */
type OnPassword = (place: number, password: Uint8Array) => void;

/**
 * Entries without passwords and tokens. Those that hold none are the same objects. Index, term and type stay, which
 * is all that raft compares. The secrets are overwritten with zeros where they lay: the bytes that came from the
 * network would hold them until something else gets their memory.
 */
export function redactEntries(
  entries: readonly Entry[],
  onPassword: OnPassword = () => undefined,
): readonly Entry[] {
  let place = 0;
  // One function for all entries, since nearly none of them holds a secret.
  const found = (password: Uint8Array): void => onPassword(place, password);
  return entries.map((entry, i) => {
    if (entry.type !== EntryType.Normal) return entry;
    place = i;
    const data = redactPasswords(entry.data, found);
    return data === entry.data ? entry : { ...entry, data };
  });
}

/** True when this password, in an entry of our log, marks the hash beside it as ours. 3.4 would ignore a member's own. */
export function isSealed(password: Uint8Array): boolean {
  const isMarker = password.length === 2 || password.length === MAX_PASSWORD_BYTES + 2;
  return isMarker && password.every(byte => byte === ASTERISK);
}

/**
 * The data of a redacted entry with a hash of the password that it held, where members of 3.5 and later put it. One more
 * asterisk says that it is ours.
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
 * The data of a normal entry without passwords and tokens: each that is not empty becomes one asterisk, or 73 where
 * bcrypt does not take all of it; nothing else changes. Data without any is returned as it is; so are bytes that are
 * no request. In `data` itself zeros take the place of the secrets.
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

/** A look at the tags alone: nearly every entry is a request of another kind. */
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
 * True for a user with `no_password`. Members of all lines leave its password in the request and ignore it, and a hash
 * would hold up the log for some tenths of a second.
 */
function addsWithoutPassword(request: Uint8Array): boolean {
  try {
    const decoded = decodeUserAdd(new Reader(request));
    return decoded.kind === 'user-add' && decoded.noPassword === true;
  } catch (error) {
    // Options that can't be read must not keep the password from being wiped.
    if (error instanceof WireError) return false;
    throw error;
  }
}

function asterisks(count: number): Uint8Array {
  return new Uint8Array(count).fill(ASTERISK);
}

function copyOutsideOfHeap(bytes: Uint8Array): Uint8Array {
  const copy = bytesOutsideOfHeap(bytes.length);
  copy.set(bytes);
  return copy;
}

/** Copies a message; length-delimited fields for which there is a replacement are written with it. */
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
