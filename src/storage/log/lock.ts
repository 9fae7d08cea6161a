import { existsSync } from 'node:fs';
import { stat, unlink } from 'node:fs/promises';
import { connect, createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { SyncerError, systemCode } from '../../base/errors/errors.ts';
import { restoreOwnership } from '../../base/util/files.ts';
import { type SocketPath, socketPath } from '../../base/util/socket-path.ts';
import { unlessMissing } from '../../base/util/unless-missing.ts';

export const LOCK_SOCKET = 'lock';

const RACE_WINDOW_MS = 50;
const STALE_SOCKET_CODES: readonly unknown[] = ['ECONNREFUSED', 'ENOENT', 'ENOTSOCK'];

/** Holds the data directory until it is released or the process exits for any reason. */
export interface DirectoryLock extends AsyncDisposable {
  release(): Promise<void>;
}

/**
 * Locks a data directory against a second process. Node has no flock, so the lock is a listening
 * Unix socket in the directory. The kernel closes it when the process dies, and any other process
 * can connect to see whether the owner is alive, even from another container that shares the
 * volume.
 *
 * Throws LOG_LOCKED if another process holds the lock, and DATA_DIR if the socket cannot be
 * created.
 */
export async function lockDirectory(dir: string): Promise<DirectoryLock> {
  const name = await socketPath(dir, LOCK_SOCKET);
  try {
    return lockOf(dir, await acquire(dir, name.path), name);
  } catch (error) {
    await name.free();
    throw error;
  }
}

/** True if a running process holds the directory's lock. */
export async function isLocked(dir: string): Promise<boolean> {
  if (!existsSync(join(dir, LOCK_SOCKET))) return false;
  const name = await socketPath(dir, LOCK_SOCKET);
  return await isAlive(name.path).finally(() => name.free());
}

async function acquire(dir: string, path: string): Promise<Server> {
  for (let attempt = 0; attempt < 3; attempt += 1) {
    const server = await listen(path);
    if (server !== undefined && (await stillOwnsSocket(path))) return server;
    server?.close();
    if (server === undefined && (await isAlive(path))) {
      throw new SyncerError('LOG_LOCKED', `the data directory ${dir} is in use by another process`);
    }
    if (server === undefined) await unlessMissing(unlink(path));
  }
  throw new SyncerError(
    'LOG_LOCKED',
    `another process is trying to lock the data directory ${dir}`,
  );
}

function listen(path: string): Promise<Server | undefined> {
  const server = createServer(socket => socket.destroy());
  server.unref();
  return new Promise((resolve, reject) => {
    server.once('error', error => {
      if (systemCode(error) === 'EADDRINUSE') resolve(undefined);
      else
        reject(
          new SyncerError(
            'DATA_DIR',
            `could not lock the data directory: ${error.message}`,
            {},
            { cause: error },
          ),
        );
    });
    // Let every user with access to the directory connect. Otherwise the service would mistake a
    // lock held by root for a stale one, and take it.
    server.listen({ path, readableAll: true, writableAll: true }, () => resolve(server));
  });
}

/**
 * Returns true if the socket at the path is not replaced within a short wait. Two processes may
 * both have found a stale socket, and the slower one then removes the new socket of the faster. The
 * one whose socket ends up at the path wins.
 */
async function stillOwnsSocket(path: string): Promise<boolean> {
  const before = await inode(path);
  await new Promise(resolve => setTimeout(resolve, RACE_WINDOW_MS));
  const after = await inode(path);
  return before !== undefined && before === after;
}

async function inode(path: string): Promise<bigint | undefined> {
  return (await unlessMissing(stat(path, { bigint: true })))?.ino;
}

function isAlive(path: string): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connect(path);
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
    // Only these errors prove that the owner is gone. Others do not: a suspended owner's listen
    // backlog fills up, which gives EAGAIN.
    socket.once('error', error => resolve(!STALE_SOCKET_CODES.includes(systemCode(error))));
  });
}

function lockOf(dir: string, server: Server, name: SocketPath): DirectoryLock {
  const release = async (): Promise<void> => {
    await restoreOwnership(dir);
    await new Promise<void>((resolve, reject) =>
      server.close(error => (error ? reject(error) : resolve())),
    );
    await name.free();
  };
  return { release, [Symbol.asyncDispose]: release };
}
