import { compose } from 'node:stream';
import { constants, createZstdCompress, createZstdDecompress } from 'node:zlib';
import { Decrypter } from 'age-encryption';
import { errorText, isAbort, SyncerError } from '../../../base/errors/errors.ts';
import { damagedObject } from './errors.ts';
import { encrypterFor, type Identity } from './keys.ts';

/* To seal is to compress with zstd, and then to encrypt with age. `age -d | zstd -d` reverses it. */

const CHUNK_BYTES = 256 * 1024;
/** Higher levels take much longer, and gain little on etcd's data. */
const LEVEL = { [constants.ZSTD_c_compressionLevel]: 1 };

type Chunks = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/** Without recipients, it only compresses. */
export async function* seal(
  plain: Chunks,
  recipients: readonly string[],
): AsyncGenerator<Uint8Array> {
  const compressed = compose(plain, createZstdCompress({ chunkSize: CHUNK_BYTES, params: LEVEL }));
  if (recipients.length === 0) yield* compressed;
  else yield* await encrypterFor(recipients).encrypt(ReadableStream.from(compressed));
}

export interface UnsealOptions {
  /** For messages. */
  readonly name: string;
  /** None if the object is not encrypted. */
  readonly identities: readonly Identity[];
  /** The limit for the result. */
  readonly maxBytes: number;
}

/** Throws ARCHIVE_DAMAGED, and passes on the errors of `sealed`. Only the end shows that all is intact. */
export async function* unseal(
  sealed: Chunks,
  { name, identities, maxBytes }: UnsealOptions,
): AsyncGenerator<Buffer> {
  let bytes = 0;
  try {
    const compressed = identities.length === 0 ? sealed : await decrypt(sealed, identities);
    // Otherwise it would stop reading at the first junk, before a checksum has been verified.
    const zstd = createZstdDecompress({ chunkSize: CHUNK_BYTES, rejectGarbageAfterEnd: true });
    for await (const chunk of compose(compressed, zstd)) {
      bytes += chunk.length;
      if (bytes > maxBytes)
        throw damagedObject(name, `has more than the expected ${maxBytes} bytes`);
      yield chunk;
    }
  } catch (error) {
    if (error instanceof SyncerError || isAbort(error)) throw error;
    throw damagedObject(name, `is truncated or altered: ${errorText(error)}`, error);
  }
}

function decrypt(
  sealed: Chunks,
  identities: readonly Identity[],
): Promise<AsyncIterable<Uint8Array>> {
  const decrypter = new Decrypter();
  for (const { secret } of identities) decrypter.addIdentity(secret);
  return decrypter.decrypt(ReadableStream.from(sealed));
}
