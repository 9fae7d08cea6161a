import { createServer, type Server, type ServerOptions } from 'node:https';
import {
  createSecureContext,
  DEFAULT_CIPHERS,
  getCACertificates,
  type PeerCertificate,
  type SecureContext,
  type SecureContextOptions,
} from 'node:tls';
import { checkServerIdentity } from './tls-names.ts';

/*
 * Configures every TLS client and server to trust what etcd and etcdctl trust with the same files.
 * Go ends a chain at any certificate in the CA file. OpenSSL by default ends it only at a
 * self-signed one.
 */

/** The contents of a connection's PEM files. */
export interface TlsMaterial {
  readonly ca?: Buffer;
  readonly cert?: Buffer;
  readonly key?: Buffer;
  /** Returns an error unless the server's certificate is valid for the host that was dialed. */
  readonly checkServerIdentity: (host: string, certificate: PeerCertificate) => Error | undefined;
}

export interface TlsClientOptions extends Pick<TlsMaterial, 'checkServerIdentity'> {
  readonly secureContext: SecureContext;
}

/** The method of Node.js's native context for which a server has no equivalent option. */
interface NativeContext {
  setAllowPartialTrustChain(): void;
}

/** Go accepts RSA keys from 1024 bits. Node.js defaults to level 2, which does not. */
const CIPHERS = `@SECLEVEL=1:${DEFAULT_CIPHERS}`;
const NO_FILES: TlsMaterial = { checkServerIdentity };
/** Without a shared context, Node.js parses the certificates and the key for each connection. */
const clientContexts = new WeakMap<TlsMaterial, SecureContext>();

export function contextOptions({ ca, cert, key }: TlsMaterial): SecureContextOptions {
  return { ca, cert, key, minVersion: 'TLSv1.2', ciphers: CIPHERS };
}

/** The options for an outbound connection. Without a CA file, it trusts the system's CAs. */
export function clientOptions(material: TlsMaterial = NO_FILES): TlsClientOptions {
  const secureContext = clientContexts.getOrInsertComputed(material, createClientContext);
  return { secureContext, checkServerIdentity: material.checkServerIdentity };
}

function createClientContext(material: TlsMaterial): SecureContext {
  const ca = material.ca ?? [...new Set([...getCACertificates(), ...getCACertificates('system')])];
  return createSecureContext({ ...contextOptions(material), ca, allowPartialTrustChain: true });
}

/** Creates a server that follows renewed files, and asks for a client certificate if it has a CA. */
export function createHttpsServer(
  tls: { readonly material: TlsMaterial; onChange(handler: () => void): void },
  options: ServerOptions,
): Server {
  const requestCert = tls.material.ca !== undefined;
  const server = createServer({ ...options, requestCert });
  const useCurrentFiles = (): void => {
    server.setSecureContext(contextOptions(tls.material));
    // Up to at least Node.js 26, a server drops `allowPartialTrustChain`, and takes no ready context.
    const { _sharedCreds } = server as { _sharedCreds?: { context: NativeContext } };
    if (requestCert) _sharedCreds?.context.setAllowPartialTrustChain();
  };
  useCurrentFiles();
  tls.onChange(useCurrentFiles);
  return server;
}
