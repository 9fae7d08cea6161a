import { closeSync, openSync } from 'node:fs';
import { mkdtemp, realpath, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';

/** sun_path holds 104 bytes on the smallest platform. */
const MAX_SOCKET_PATH_BYTES = 100;

/** A server unlinks its socket by this path, so call `free` only after the server has closed. */
export interface SocketPath {
  readonly path: string;
  free(): Promise<void>;
}

/**
 * Returns a path for binding or connecting to the Unix socket `name` in `directory`. If the real path is too long, the
 * directory gets a short alias. The socket itself stays in the directory, which other containers may mount elsewhere.
 */
export async function socketPath(directory: string, name: string): Promise<SocketPath> {
  const dir = await realpath(directory);
  const path = join(dir, name);
  if (Buffer.byteLength(path) <= MAX_SOCKET_PATH_BYTES)
    return { path, free: async () => undefined };
  if (process.platform === 'linux') {
    // Not a FileHandle: garbage collection would close it, and the number could then refer to another file.
    const fd = openSync(dir, 'r');
    return { path: `/proc/self/fd/${fd}/${name}`, free: async () => closeSync(fd) };
  }
  // Use /tmp, because TMPDIR may itself be too long.
  const links = await mkdtemp('/tmp/etcd-syncer-');
  await symlink(dir, join(links, 'dir'));
  return { path: join(links, 'dir', name), free: () => rm(links, { recursive: true }) };
}
