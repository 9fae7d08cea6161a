import { existsSync, lstatSync, readlinkSync, realpathSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { systemCode } from '../../../base/errors/errors.ts';

/* Examines paths that may be missing, or belong to other users. */

const OUT_OF_REACH = ['ENOENT', 'ENOTDIR', 'EACCES', 'EPERM', 'EINVAL', 'ELOOP', 'ESRCH'];
const STICKY = 0o1000;

/** True if the path exists, and belongs to the caller or root. */
export function isOwned(path: string): boolean {
  const stats = unlessAbsent(() => lstatSync(path));
  return stats !== undefined && [0, process.getuid?.()].includes(stats.uid);
}

/** True if the path exists, and only the caller or root can change it. */
export function isTrusted(path: string): boolean {
  return isOwned(path) && unlessAbsent(() => lstatSync(path).mode & 0o022) === 0;
}

/** Options that another user can change could make root send any file to any address as a password. */
export function isTrustedFile(file: string): boolean {
  const real = realPathOf(file);
  return [real, dirname(real), `${dirname(file)}/`].every(isTrusted);
}

/** True if only root can change the file, or replace any folder or link that leads to it. */
export function isRootOnly(file: string): boolean {
  const path = resolve(file);
  const stats = unlessAbsent(() => lstatSync(path));
  if (stats?.uid !== 0 || !existsSync(path)) return false;
  const parent = dirname(path);
  const isProtected = stats.isSymbolicLink()
    ? isRootOnly(resolve(realPathOf(parent), readlinkSync(path)))
    : (stats.mode & 0o022) === 0 || (stats.isDirectory() && (stats.mode & STICKY) !== 0);
  return isProtected && (parent === path || isRootOnly(parent));
}

/** systemd links a state directory into a folder that only root can enter, so the link may be all there is to read. */
export function realPathOf(path: string): string {
  return (
    // Node's own version never returns for some links, such as one through /proc/PID/root to itself.
    unlessAbsent(() => realpathSync.native(path)) ??
    unlessAbsent(() => resolve(dirname(path), readlinkSync(path))) ??
    resolve(path)
  );
}

/** False for a path that is only closed to the caller. */
export function isMissing(path: string): boolean {
  return unlessAbsent(() => lstatSync(path, { throwIfNoEntry: false }) === undefined) === true;
}

/** True for a folder that the caller cannot enter, and that may exist. */
export function isClosed(folder: string): boolean {
  return !isMissing(folder) && unlessAbsent(() => lstatSync(`${folder}/.`)) === undefined;
}

/** Returns undefined if the path is missing, or closed to the caller. */
export function unlessAbsent<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (OUT_OF_REACH.includes(systemCode(error) ?? '')) return undefined;
    throw error;
  }
}
