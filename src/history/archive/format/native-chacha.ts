import { createCipheriv, createDecipheriv } from 'node:crypto';

/*
 * age-encryption gets its cipher from a library in plain JavaScript, which would bound the speed of a
 * restore. scripts/bundle.mjs replaces that one function with this one, which uses OpenSSL.
 */

const ALGORITHM = 'chacha20-poly1305';
const TAG_BYTES = 16;

interface Cipher {
  encrypt(plaintext: Uint8Array): Uint8Array;
  /** Throws if the tag does not match. */
  decrypt(ciphertext: Uint8Array): Uint8Array;
}

export function chacha20poly1305(key: Uint8Array, nonce: Uint8Array): Cipher {
  return {
    encrypt(plaintext) {
      const cipher = createCipheriv(ALGORITHM, key, nonce, { authTagLength: TAG_BYTES });
      return Buffer.concat([cipher.update(plaintext), cipher.final(), cipher.getAuthTag()]);
    },
    decrypt(ciphertext) {
      const decipher = createDecipheriv(ALGORITHM, key, nonce, { authTagLength: TAG_BYTES });
      decipher.setAuthTag(ciphertext.subarray(-TAG_BYTES));
      const plaintext = decipher.update(ciphertext.subarray(0, -TAG_BYTES));
      decipher.final();
      return plaintext;
    },
  };
}
