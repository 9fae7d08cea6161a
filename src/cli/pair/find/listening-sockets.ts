import { readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { LOCK_SOCKET } from '../../../storage/log/lock.ts';
import { isMissing, unlessAbsent } from './access.ts';

/** The path after Flags (listening), Type, St and Inode, unless `socketPath` has shortened it. */
const LISTENER = /(?<= 00010000 \S+ \S+ +\d+ )\/(?!proc\/self\/).*$/gm;

/**
 * Returns the data directories of the running services, from Linux's table of the sockets in this
 * network namespace. That needs nothing from a service, so its user, its environment, its /tmp and
 * its release do not matter.
 *
 * @param socketName with GATEWAY_SOCKET, the folders that gateways have in their data directories
 */
export function lockedFoldersWith(socketName: string): readonly string[] {
  const table = unlessAbsent(() => readFileSync('/proc/net/unix', 'utf8')) ?? '';
  const locked = foldersWith(LOCK_SOCKET, table);
  // HAProxy also has an admin.sock. A container on the host's network has paths of its own.
  return foldersWith(socketName, table).filter(
    folder => locked.includes(folder) && !isMissing(join(folder, socketName)),
  );
}

function foldersWith(socketName: string, table: string): readonly string[] {
  const paths = table.match(LISTENER) ?? [];
  return paths.filter(path => basename(path) === socketName).map(dirname);
}
