/** A block starts a line, so one that is commented out does not count. */
const CERTIFICATE = /(?<=^\uFEFF?)-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----/gm;

/** Returns the certificates in a PEM file, without any keys or text between them. */
export function certificateBlocks(pem: Buffer): string[] {
  return pem.toString().match(CERTIFICATE) ?? [];
}

/** Go ignores a blank line within a block. OpenSSL takes it for the end of the block's headers. */
export function withoutBlankLines(pem: Buffer): Buffer {
  return Buffer.from(pem.toString().replace(/\n\s*\n/g, '\n'));
}
