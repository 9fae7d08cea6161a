import { crc32 } from 'node:zlib';
import { damagedObject } from '../../../src/history/archive/format/errors.ts';
import type { UnsealOptions } from '../../../src/history/archive/format/seal.ts';
import { recipientOf } from './age.ts';

/*
 * Replaces zstd and age, which work on other threads. A sealed object is a line with a checksum and
 * the recipients, and then the contents. With recipients, these are in base64, which hides them from
 * the search for keys and values.
 */

type Chunks = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

export async function* seal(plain: Chunks, recipients: readonly string[]): AsyncGenerator<Buffer> {
  const bytes = await join(plain);
  const body = recipients.length === 0 ? bytes : Buffer.from(bytes.toString('base64url'));
  yield Buffer.concat([Buffer.from(`${[crc32(body), ...recipients].join(' ')}\n`), body]);
}

export async function* unseal(
  sealed: Chunks,
  { name, identities, maxBytes }: UnsealOptions,
): AsyncGenerator<Buffer> {
  const bytes = await join(sealed);
  const end = bytes.indexOf('\n');
  const [checksum, ...recipients] = bytes.toString('latin1', 0, end).split(' ');
  const body = bytes.subarray(end + 1);
  const isClear = recipients.length === 0 && identities.length === 0;
  const opens =
    isClear || identities.some(({ secret }) => recipients.includes(recipientOf(secret)));
  if (!opens || checksum !== String(crc32(body)))
    throw damagedObject(name, 'is truncated or altered');
  const plain = isClear ? body : Buffer.from(body.toString(), 'base64url');
  if (plain.length > maxBytes)
    throw damagedObject(name, `has more than the expected ${maxBytes} bytes`);
  yield plain;
}

/** A reader may reuse its buffer for the next chunk. */
async function join(chunks: Chunks): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync(chunks, chunk => Buffer.from(chunk)));
}
