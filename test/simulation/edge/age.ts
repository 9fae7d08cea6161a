import { hash } from 'node:crypto';
import { randomBytes } from './crypto.ts';

/* Replaces age-encryption, whose keys come from the real machine. seal.ts stands in for the encryption. */

export function recipientOf(identity: string): string {
  return `age1${hash('sha256', identity).slice(0, 58)}`;
}

export async function generateX25519Identity(): Promise<string> {
  return `AGE-SECRET-KEY-1${randomBytes(29).toString('hex').toUpperCase()}`;
}

export async function identityToRecipient(identity: string): Promise<string> {
  return recipientOf(identity);
}

/** The program only uses it to validate recipients. */
export class Encrypter {
  addRecipient(): void {}

  async encrypt(): Promise<void> {}
}
