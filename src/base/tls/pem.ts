const CERTIFICATE = /-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----/g;

/** Returns the certificates in a PEM file, without any keys or text between them. */
export function certificateBlocks(pem: Buffer): string[] {
  return pem.toString('latin1').match(CERTIFICATE) ?? [];
}
