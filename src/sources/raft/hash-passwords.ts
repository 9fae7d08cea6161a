import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const PROGRAM = fileURLToPath(new URL('./hash-passwords-process.js', import.meta.url));

/**
 * A bcrypt hash for each password, as members make them (etcd server/auth/store.go UserAdd, bcrypt cost 10);
 * undefined where none can be made. A process of its own makes them, since each takes long on purpose, and since its memory
 * goes with it: that of a thread stays in a pool from Node.js 24 on. Wipes the passwords; never rejects.
 *
 * @param passwords bytes in UTF-8
 */
export async function hashPasswords(
  passwords: readonly Uint8Array[],
): Promise<readonly (string | undefined)[]> {
  try {
    const env = { ...process.env, NODE_OPTIONS: '' };
    const running = promisify(execFile)(process.execPath, [PROGRAM], { env });
    const { stdin } = running.child;
    // A process that ends before it has read all says so by its exit code.
    stdin?.on('error', () => undefined);
    for (const password of passwords) {
      const length = Buffer.alloc(4);
      length.writeUInt32BE(password.length);
      stdin?.write(length);
      stdin?.write(password);
    }
    stdin?.end();
    const hashes = JSON.parse((await running).stdout) as (string | null)[];
    return hashes.map(hash => hash ?? undefined);
  } catch {
    // Hashing failed: these users are held, and reported as held, as if no password had come.
    return [];
  } finally {
    for (const password of passwords) password.fill(0);
  }
}
