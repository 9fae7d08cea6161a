import { hash } from 'node:crypto';
import { Encrypter, generateX25519Identity, identityToRecipient } from 'age-encryption';
import { errorText, SyncerError } from '../../../base/errors/errors.ts';
import { readSmallFile } from '../../../base/util/read-at-most.ts';

/* In age's terms, a recipient is a public key, and an identity is a private one. */

const IDENTITY = /AGE-SECRET-KEY-[A-Z0-9-]+/g;

export interface Identity {
  readonly secret: string;
  readonly fingerprint: string;
}

/** Names a key in the archive, without giving its readers the means to write for that key. */
export function fingerprintOf(recipient: string): string {
  return hash('sha256', recipient).slice(0, 16);
}

/** Returns a new recipient, and the text of its identity file, as `age-keygen` writes it. */
export async function generateKeyPair(): Promise<{ recipient: string; identityFile: string }> {
  // The library's default is post-quantum, which needs age 1.3 and does not mix with `age-keygen`'s keys.
  const secret = await generateX25519Identity();
  const recipient = await identityToRecipient(secret);
  const comments = `# created: ${new Date().toISOString()}\n# public key: ${recipient}\n`;
  return { recipient, identityFile: `${comments}${secret}\n` };
}

/** Throws ARCHIVE_KEY unless an object can be encrypted for all of them. */
export async function validateRecipients(recipients: readonly string[]): Promise<void> {
  try {
    if (recipients.length > 0) await encrypterFor(recipients).encrypt('');
  } catch (cause) {
    const isMixed = new Set(recipients.map(each => each.startsWith('age1pq1'))).size > 1;
    const advice = isMixed ? '. Make all keys with `age-keygen -pq`, or all without -pq' : '';
    const text = `--archive-recipient is not a usable age public key: ${errorText(cause)}${advice}`;
    throw new SyncerError('ARCHIVE_KEY', text, {}, { cause });
  }
}

export function encrypterFor(recipients: readonly string[]): Encrypter {
  const encrypter = new Encrypter();
  for (const recipient of recipients) encrypter.addRecipient(recipient);
  return encrypter;
}

/** Reads the keys in an identity file, which may be a pipe. Throws ARCHIVE_KEY, without its contents. */
export async function readIdentities(path: string): Promise<Identity[]> {
  const invalid = (reason: string): SyncerError =>
    new SyncerError('ARCHIVE_KEY', `--archive-identity: ${path} ${reason}`);
  const bytes = await readSmallFile(path).catch((error: unknown) => {
    throw invalid(`cannot be read: ${errorText(error)}`);
  });
  // Without its zero bytes, a file that was saved as UTF-16 has the same keys.
  const text = bytes.toString('latin1').replaceAll('\0', '');
  const secrets = text.replaceAll(/#.*/g, '').match(IDENTITY);
  if (secrets === null) throw invalid(whyNoIdentity(text));
  return await Promise.all(
    secrets.map(async secret => {
      // The library's message would quote the key.
      const recipient = await identityToRecipient(secret).catch(() => {
        throw invalid('has a private key that is incomplete or mistyped');
      });
      return { secret, fingerprint: fingerprintOf(recipient) };
    }),
  );
}

function whyNoIdentity(text: string): string {
  if (/age-encryption\.org|BEGIN AGE ENCRYPTED/.test(text))
    return 'is encrypted: pass it as <(age --decrypt FILE)';
  const has = /\bage1/.test(text) ? 'only a public key' : 'no key';
  return `has ${has}: a private key begins with AGE-SECRET-KEY-`;
}
