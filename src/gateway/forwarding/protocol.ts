/** With --listen-client-http-urls, etcd serves each on a port of its own. */
export type Protocol = 'grpc' | 'json';

export const TLS_HANDSHAKE = 0x16;

/** Tells a connection's protocol from its first read. Unlike other HTTP clients, gRPC offers only HTTP/2. */
export function protocolOf(firstBytes: Buffer): Protocol {
  // A ClientHello lists the protocols in clear text, each after its length.
  const isGrpc =
    firstBytes[0] === TLS_HANDSHAKE
      ? firstBytes.includes('\x02h2') && !firstBytes.includes('\x08http/1.1')
      : firstBytes.toString('latin1', 0, 3) === 'PRI';
  return isGrpc ? 'grpc' : 'json';
}
