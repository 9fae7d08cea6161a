import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { certificateBlocks } from './pem.ts';

/** Where Go looks (crypto/x509/root_linux.go): in the first bundle that exists, and in all folders. */
const BUNDLES = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/pki/tls/cacert.pem',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  '/etc/ssl/cert.pem',
];
const FOLDERS = '/etc/ssl/certs:/etc/pki/tls/certs';
const MAX_FILE_BYTES = 16 * 1024 * 1024;

let cached: readonly string[] | undefined;

/** The CAs that are installed on this host but not built into Node.js. As in Go, they are read once. */
export function systemAuthorities(): readonly string[] {
  cached ??= readAuthorities(process.env);
  return cached;
}

function readAuthorities(environment: NodeJS.ProcessEnv): string[] {
  const files = [
    environment.SSL_CERT_FILE || BUNDLES.find(existsSync),
    ...(environment.SSL_CERT_DIR || FOLDERS).split(':').flatMap(filesIn),
    // Node.js 20 leaves these out of a context that has a trust store of its own.
    environment.NODE_EXTRA_CA_CERTS,
  ];
  const blocks = files.flatMap(file => (file ? blocksIn(file) : []));
  const distinct = new Map(blocks.map(pem => [withoutSpace(pem), pem]));
  for (const pem of rootCertificates) distinct.delete(withoutSpace(pem));
  return [...distinct.values()];
}

function withoutSpace(pem: string): string {
  return pem.replace(/\s/g, '');
}

function filesIn(folder: string): string[] {
  try {
    return readdirSync(folder).map(name => join(folder, name));
  } catch {
    // Each distribution has only some of the folders.
    return [];
  }
}

function blocksIn(file: string): string[] {
  try {
    const stats = statSync(file);
    const isUsable = stats.isFile() && stats.size <= MAX_FILE_BYTES;
    return isUsable ? certificateBlocks(readFileSync(file)) : [];
  } catch {
    // Go too skips dangling links and other users' files. A missing CA shows as TLS_UNTRUSTED.
    return [];
  }
}
