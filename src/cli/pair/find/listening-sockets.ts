import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { LOCK_SOCKET } from '../../../storage/log/lock.ts';
import { isMissing, unlessAbsent } from './access.ts';

/** Num, RefCount, Protocol, Flags (listening), Type, St, Inode and Path. */
const LISTENER = /^\S+ \S+ \S+ 00010000 \S+ \S+ +(\d+) (\/.*)$/gm;
/** How `socketPath` shortens a long path. */
const ALIAS = /^\/proc\/self\/fd\/(\d+)$/;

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
  return [...table.matchAll(LISTENER)].flatMap(([, inode = '', path = '']) => {
    if (basename(path) !== socketName) return [];
    const [, descriptor] = ALIAS.exec(dirname(path)) ?? [];
    return descriptor === undefined ? dirname(path) : (resolveAlias(descriptor, inode) ?? []);
  });
}

/** Returns the folder that the socket's owner has open as `descriptor`. */
function resolveAlias(descriptor: string, inode: string): string | undefined {
  for (const pid of readdirSync('/proc').filter(name => /^\d+$/.test(name))) {
    const targetOf = (fd: string): string | undefined =>
      unlessAbsent(() => readlinkSync(`/proc/${pid}/fd/${fd}`));
    const folder = targetOf(descriptor);
    if (!folder?.startsWith('/')) continue;
    const open = unlessAbsent(() => readdirSync(`/proc/${pid}/fd`)) ?? [];
    if (open.some(fd => targetOf(fd) === `socket:[${inode}]`)) return folder;
  }
  return undefined;
}
