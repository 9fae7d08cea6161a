import { errorText } from '../../../base/errors/errors.ts';
import type { Logger } from '../../../base/logger.ts';
import { backoffMs } from '../../../base/util/backoff.ts';
import { pause } from '../../../base/util/pause.ts';
import type { Identity } from '../format/keys.ts';
import { keyName } from '../format/names.ts';
import type { Store } from '../stores/store.ts';

/* The service cannot decrypt, so only a command can show that a private key still exists. */

/** An operator is most likely to try the key soon after the set-up. */
const LOOKUPS = { firstMs: 15_000, maxMs: 30 * 60_000 };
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
async function isKeyConfirmed(
  store: Store,
  fingerprints: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  const names = fingerprints.map(keyName);
  for await (const { name } of store.list(keyName(''), signal))
    if (names.includes(name)) return true;
  return false;
}

/** Polls with exponential backoff. Resolves with true once a key is confirmed, and with false at the abort. */
export async function untilKeyConfirmed(
  store: Store,
  fingerprints: readonly string[],
  logger: Logger,
  signal: AbortSignal,
): Promise<boolean> {
  for (let lookups = 0; !signal.aborted; lookups += 1) {
    try {
      await pause(backoffMs(lookups, LOOKUPS), signal);
      if (await isKeyConfirmed(store, fingerprints, signal)) return true;
    } catch (error) {
      const reason = errorText(error);
      logger.debug({ reason }, "could not read whether the archive's key has been used");
    }
  }
  return false;
}
