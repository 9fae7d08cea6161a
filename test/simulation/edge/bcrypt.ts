import { createHash, randomBytes } from './crypto.ts';

/* Replaces bcrypt, which is slow on purpose, for the product and the members. The hashes have its format. */

const PREFIX = '$2a$10$';
const SALT_CHARACTERS = 22;
const DIGEST_CHARACTERS = 31;

function hashWith(salt: string, password: string): string {
  const digest = createHash('sha256').update(salt).update(password).digest('hex');
  return PREFIX + salt + digest.slice(0, DIGEST_CHARACTERS);
}

export function hashSync(password: string): string {
  return hashWith(randomBytes(SALT_CHARACTERS / 2).toString('hex'), password);
}

export function compareSync(password: string, hashed: string): boolean {
  const salt = hashed.slice(PREFIX.length, PREFIX.length + SALT_CHARACTERS);
  return hashed === hashWith(salt, password);
}

export async function hash(password: string): Promise<string> {
  return hashSync(password);
}

export async function compare(password: string, hashed: string): Promise<boolean> {
  return compareSync(password, hashed);
}

export default { hash, compare };
