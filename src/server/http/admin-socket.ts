import { once } from 'node:events';
import { chmod, rm, stat } from 'node:fs/promises';
import { createServer, type Server } from 'node:http';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { Connections } from '../../base/http/connections.ts';
import { SERVER_OPTIONS } from '../../base/http/limits.ts';
import { replyJson } from '../../base/http/reply.ts';
import { pathOf, type RequestHandler, serveRequests } from '../../base/http/requests.ts';
import type { Logger } from '../../base/logger.ts';
import { restoreOwnership } from '../../base/util/files.ts';
import { socketPath } from '../../base/util/socket-path.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';

/**
 * Served on the socket only. A command uses it to check that its --http-listen does not select a
 * different process.
 */
export const HTTP_LISTEN_PATH = '/v1/http-listen';

interface AdminSocketOptions {
  readonly dataDir: DataDir;
  /** The value of --http-listen. */
  readonly listen: string;
  readonly logger: Logger;
  /** Must not ask for credentials: the socket's file mode is the access control. */
  readonly handler: RequestHandler;
}

/**
 * Serves HTTP on a Unix socket in the data directory. The caller must hold the directory's lock until it has disposed of
 * the result: opening replaces any existing socket, and closing unlinks it.
 */
export async function openAdminSocket(options: AdminSocketOptions): Promise<AsyncDisposable> {
  const { dataDir, listen, logger, handler } = options;
  const server = createServer(SERVER_OPTIONS);
  const connections = new Connections();
  connections.track(server);
  serveRequests(server, (request, response) => {
    if (pathOf(request) === HTTP_LISTEN_PATH) replyJson(response, { listen });
    else handler(request, response);
  });
  const socket = await socketPath(dataDir.path, dataDir.socketName);
  const close = async (): Promise<void> => {
    const closed = new Promise(resolve => server.close(resolve));
    connections.destroyAll();
    await closed;
    await socket.free();
  };
  try {
    await bindForOwner(server, socket.path, dataDir.path);
    await restoreOwnership(dataDir.path);
  } catch (cause) {
    await close();
    throw new SyncerError('DATA_DIR', `${dataDir.adminSocket}: ${errorText(cause)}`, {}, { cause });
  }
  server.on('error', error => logger.error({ code: 'HTTP_LISTEN', error }, 'admin socket failed'));
  return { [Symbol.asyncDispose]: close };
}

async function bindForOwner(server: Server, path: string, dir: string): Promise<void> {
  // A process that was killed leaves its socket behind.
  await rm(path, { force: true });
  // `listen` binds synchronously. With a permissive umask, other users could connect before the chmod.
  const umask = process.umask(0o077);
  try {
    server.listen({ path });
  } finally {
    process.umask(umask);
  }
  await once(server, 'listening');
  // In another user's directory, that user could replace the socket with a symlink, which chmod follows. It stays 0700 there.
  const { uid } = await stat(dir);
  if (uid === process.getuid?.()) await chmod(path, 0o600);
}
