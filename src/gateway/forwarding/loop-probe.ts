import { once } from 'node:events';
import { isIP, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { systemCode } from '../../base/errors/errors.ts';
import type { TlsClientOptions } from '../../base/tls/tls-context.ts';
import { TLS_HANDSHAKE } from './protocol.ts';
import { type Address, dial } from './targets.ts';

/*
 * How gateways recognize each other behind any load balancer. A probe is a valid HTTP/2 connection with
 * a mark in its first bytes, which etcd ignores. A gateway answers it instead of forwarding it.
 */

/** The mark with TLS, whose ClientHello lists the protocols in clear text. */
const PROTOCOL = 'etcd-syncer-gateway-probe';
/** The mark without TLS: HTTP/2's preface, and a SETTINGS frame with an unassigned setting. */
const PREFACE = Buffer.from(
  'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\x06\x04\0\0\0\0\0\xfe\x7cgate',
  'latin1',
);
/** A TLS alert, since that needs no certificate. This one was retired with TLS 1.1, so no member sends it. */
export const PROBE_REPLY = Buffer.from([0x15, 3, 3, 0, 2, 2, 60]);
const PROBE_REPLY_CODE = 'ERR_SSL_TLSV1_ALERT_EXPORT_RESTRICTION';
const TIMEOUT_MS = 5_000;

export function isProbe(firstBytes: Buffer): boolean {
  return firstBytes[0] === TLS_HANDSHAKE
    ? firstBytes.includes(PROTOCOL)
    : firstBytes.equals(PREFACE);
}

interface ProbeOptions {
  /** `host` is what the server's certificate must name. */
  readonly tls?: (TlsClientOptions & { readonly host: string }) | undefined;
  readonly onConnect?: () => void;
  readonly signal: AbortSignal;
}

/** Rejects if nothing at the address responds. */
export async function isGatewayAt(
  address: Address,
  { tls, onConnect, signal }: ProbeOptions,
): Promise<boolean> {
  const plain = dial(address).once('connect', () => onConnect?.());
  const socket = tls === undefined ? plain : startTls(plain, tls);
  const giveUp = (): void => void socket.destroy(new Error('no response'));
  // An error after the response changes nothing.
  socket.on('error', () => undefined).on('end', giveUp);
  socket.setTimeout(TIMEOUT_MS, giveUp);
  try {
    // A pending write would replace the alert's error code.
    if (tls !== undefined) await once(socket, 'secureConnect', { signal });
    socket.write(PREFACE);
    const [response] = await once(socket, 'data', { signal });
    // etcd would log a reset.
    socket.end().unref();
    return PROBE_REPLY.equals(response);
  } catch (error) {
    socket.destroy();
    if (systemCode(error) === PROBE_REPLY_CODE) return true;
    throw error;
  }
}

function startTls(socket: Socket, tls: NonNullable<ProbeOptions['tls']>): Socket {
  const servername = isIP(tls.host) ? undefined : tls.host;
  return connectTls({ socket, servername, ...tls, ALPNProtocols: ['h2', PROTOCOL] });
}
