import { existsSync, lstatSync, readdirSync, readlinkSync } from 'node:fs';
import { mkdir, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { errorText } from '../../../base/errors/errors.ts';
import type { Logger } from '../../../base/logger.ts';
import type { LoadedConfig } from '../../../config/load.ts';
import { storedOptionsText } from '../../../config/stored-options.ts';
import { DataDir } from '../../../storage/data-dir/data-dir.ts';
import { isTrusted, unlessAbsent } from './access.ts';

/*
 * The services that a user runs on this host. Each has a symbolic link to its data directory, named
 * after its process ID, in a folder that only that user can write. The folder depends on the login,
 * so this list only adds what listening-sockets.ts cannot see: other network namespaces, and paths
 * that are too long for a socket.
 */

/**
 * Stores the service's options and lists it, until the result is disposed of. The caller must hold
 * the data directory's lock. A failure only costs commands their defaults, so it is logged.
 */
export async function announceService(
  { config, settings }: LoadedConfig,
  environment: NodeJS.ProcessEnv,
  logger: Logger,
): Promise<AsyncDisposable> {
  await config.dataDir.options.write(storedOptionsText(settings)).catch((error: unknown) => {
    logger.warn({ reason: errorText(error) }, 'could not store the options for commands');
  });
  const folder = userFolder(environment);
  const link = join(folder, String(process.pid));
  // Containers often have no writable temporary folder.
  const note = (error: unknown): void =>
    logger.debug({ reason: errorText(error) }, 'could not update the list of local services');
  try {
    if (!existsSync(folder)) await mkdir(folder, { mode: 0o700 });
    if (!isOwnFolder(folder)) throw new Error(`another user can write to ${folder}`);
    for (const name of readdirSync(folder))
      if (name === String(process.pid) || !isRunning(name))
        await rm(join(folder, name), { force: true });
    await symlink(resolve(config.dataDir.path), link);
  } catch (error) {
    note(error);
    return { [Symbol.asyncDispose]: async () => undefined };
  }
  return { [Symbol.asyncDispose]: () => rm(link, { force: true }).catch(note) };
}

/** Returns the data directories of the caller's running services. It connects to none of them. */
export function listServices(environment: NodeJS.ProcessEnv): readonly string[] {
  const folder = userFolder(environment);
  if (!isOwnFolder(folder)) return [];
  const dirs = readdirSync(folder)
    .filter(isRunning)
    .flatMap(name => unlessAbsent(() => readlinkSync(join(folder, name))) ?? []);
  return [...new Set(dirs)].filter(hasAdminSocket).sort();
}

function hasAdminSocket(dataDir: string): boolean {
  return existsSync(new DataDir(dataDir).adminSocket);
}

export function userFolder({ XDG_RUNTIME_DIR }: NodeJS.ProcessEnv): string {
  return join(XDG_RUNTIME_DIR || tmpdir(), `etcd-syncer-${process.getuid?.()}`);
}

/** Any user can create a folder or a link of this name in /tmp. */
export function isOwnFolder(folder: string): boolean {
  return isTrusted(folder) && unlessAbsent(() => lstatSync(folder))?.isDirectory() === true;
}

function isRunning(pid: string): boolean {
  try {
    return /^[1-9]\d*$/.test(pid) && process.kill(Number(pid), 0);
  } catch {
    // The process has exited, or its ID now belongs to another user.
    return false;
  }
}
