import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { SyncerError, systemCode } from '../base/errors/errors.ts';

const RETRY_MS = 100;
const TIMEOUT_MINUTES = 5;

/**
 * Waits until no other `init` is choosing ports for this folder. The lock is an abstract socket, which
 * only Linux has. Unlike a data directory's, it leaves the folder untouched, as a dry run must.
 */
export async function lockFolder(folder: string): Promise<Disposable | undefined> {
  if (process.platform !== 'linux') return undefined;
  const path = `\0etcd-syncer-init-${createHash('sha256').update(folder).digest('hex')}`;
  for (let waitedMs = 0; waitedMs < TIMEOUT_MINUTES * 60_000; waitedMs += RETRY_MS) {
    const server = createServer(socket => socket.destroy());
    try {
      server.listen({ path });
      await once(server, 'listening');
      return { [Symbol.dispose]: () => void server.close() };
    } catch (error) {
      if (systemCode(error) !== 'EADDRINUSE') throw error;
    }
    await delay(RETRY_MS);
  }
  const text = `another init has been using ${folder} for ${TIMEOUT_MINUTES} minutes: let it finish or stop it, and repeat this command`;
  throw new SyncerError('CONFIG_FILE', text);
}
