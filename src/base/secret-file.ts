import { isUtf8 } from 'node:buffer';
import { realpathSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import type { ErrorCode } from './errors/error-codes.ts';
import { errorText, SyncerError } from './errors/errors.ts';
import { readAtMost } from './util/read-at-most.ts';

/** Bounds the read when a path names a device or a large file by mistake. */
const MAX_FILE_BYTES = 64 * 1024;
const OTHERS_READ = 0o004;
const OTHERS_SEARCH = 0o001;

/**
 * Reads a password or token as it was typed: without the byte order mark and the line breaks that editors add around it.
 * Spaces are kept, because a password may contain them. Errors name the file and the cause, never the contents.
 *
 * @param code the code of every error that is thrown
 */
export function readSecretFile(path: string, code: ErrorCode): string {
  const invalid = (reason: string): SyncerError => new SyncerError(code, `${path} ${reason}`);
  let bytes: Buffer;
  try {
    bytes = readAtMost(path, MAX_FILE_BYTES + 1);
  } catch (error) {
    throw new SyncerError(code, `${path}: ${errorText(error)}`, {}, { cause: error });
  }
  if (bytes.length > MAX_FILE_BYTES) throw invalid(`is larger than ${MAX_FILE_BYTES} bytes`);
  const hasUtf16Mark = ['fffe', 'feff'].includes(bytes.toString('hex', 0, 2));
  if (hasUtf16Mark || bytes.includes(0)) throw invalid('is UTF-16 or binary: save it as UTF-8');
  if (!isUtf8(bytes)) throw invalid('is not valid UTF-8: save it as UTF-8');
  const [secret, ...others] = bytes
    .toString('utf8')
    .replace(/^\uFEFF/, '')
    .split(/[\r\n]/)
    .filter(line => line.trim() !== '');
  if (secret === undefined) throw invalid('is empty');
  if (others.length > 0) throw invalid('has more than one line: it must contain only the secret');
  return secret;
}

/**
 * Returns true when every user of the host can read the file: its mode allows that, and so does every directory above it.
 * Group access does not count, since Kubernetes shares mounted secrets with the pod through a group.
 */
export function isWorldReadable(path: string): boolean {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats?.isFile() !== true || (stats.mode & OTHERS_READ) === 0) return false;
  for (let dir = dirname(realpathSync.native(path)); ; dir = dirname(dir)) {
    if ((statSync(dir).mode & OTHERS_SEARCH) === 0) return false;
    if (dir === dirname(dir)) return true;
  }
}
