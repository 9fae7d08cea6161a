import type { Identity } from '../format/keys.ts';
import { keyName } from '../format/names.ts';
import type { Store } from '../stores/store.ts';

/* The service cannot decrypt, so only a command can show that a private key still exists. */

const NOTE = Buffer.from('A check or a restore has decrypted this archive with this key.\n');

/**
 * Records that the archive has been decrypted. Throws ARCHIVE_STORE, which is normal for credentials
 * that may only read.
 *
 * @param used the identities that fitted (`identitiesFor`)
 */
export async function confirmKeys(
  store: Store,
  used: readonly Identity[],
  signal: AbortSignal,
): Promise<void> {
  for (const { fingerprint } of used) await store.create(keyName(fingerprint), NOTE, signal);
}

/** True if one of the keys has been used, which is all that a restore needs. */
export async function isKeyConfirmed(
  store: Store,
  fingerprints: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  const names = fingerprints.map(keyName);
  for await (const { name } of store.list(keyName(''), signal))
    if (names.includes(name)) return true;
  return false;
}
