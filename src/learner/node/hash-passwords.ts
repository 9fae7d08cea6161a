import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const PROGRAM = fileURLToPath(new URL('./hash-passwords-process.js', import.meta.url));

/**
 * Hashes each password as etcd does (server/auth/store.go UserAdd, bcrypt cost 10). A password that
 * cannot be hashed yields undefined. Wipes the passwords and never rejects.
 *
 * bcrypt is slow by design, so it runs in a child process. Unlike a worker thread, whose memory
 * stays pooled from Node.js 24 on, a process returns its memory when it exits.
 *
 * @param passwords UTF-8 bytes
 */
export async function hashPasswords(
  passwords: readonly Uint8Array[],
): Promise<readonly (string | undefined)[]> {
  try {
    const env = { ...process.env, NODE_OPTIONS: '' };
    const running = promisify(execFile)(process.execPath, [PROGRAM], { env });
    const { stdin } = running.child;
    // If the child exits before reading everything, its exit code reports the failure.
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
    // Without hashes these users are not replicated, and are reported as having unknown passwords.
    return [];
  } finally {
    for (const password of passwords) password.fill(0);
  }
}
