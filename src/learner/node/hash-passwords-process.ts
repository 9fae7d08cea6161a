// Child process of hash-passwords.ts. Reads passwords from stdin, each prefixed with a 4-byte
// length, and prints their hashes as JSON.
import { buffer } from 'node:stream/consumers';
import bcrypt from 'bcryptjs';

/** The default of etcd's --bcrypt-cost. */
const COST = 10;

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Returns undefined for invalid UTF-8, because the library can only hash strings. */
function hashOf(password: Uint8Array): string | undefined {
  try {
    return bcrypt.hashSync(utf8.decode(password), COST);
  } catch {
    return undefined;
  } finally {
    password.fill(0);
  }
}

// Ignore signals sent to the whole service: the parent still needs the result while it drains.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => undefined);

const input = await buffer(process.stdin);
const hashes: (string | undefined)[] = [];
for (let at = 0; at < input.length;) {
  const end = at + 4 + input.readUInt32BE(at);
  hashes.push(hashOf(input.subarray(at + 4, end)));
  at = end;
}
process.stdout.write(JSON.stringify(hashes));
