import { connect, isIP } from 'node:net';
import { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { lookup } from '../net/lookup.ts';
import { contextOptions } from './tls-context.ts';
import type { TlsMaterial } from './tls-files.ts';
import { PROBE_TIMEOUT_MS, targetOf } from './tls-probe.ts';

const MAX_HANDSHAKE_BYTES = 256 * 1024;
const HANDSHAKE_RECORD = 22;
const CERTIFICATE_REQUEST = 13;
/** Attribute types by their encoded OID. */
const ATTRIBUTES: Readonly<Record<string, string>> = {
  '550403': 'CN',
  '550406': 'C',
  '550407': 'L',
  '550408': 'ST',
  '55040a': 'O',
  '55040b': 'OU',
};

/**
 * Returns the subjects of the CAs whose client certificates a server asks for, or undefined if it
 * names none. Node.js does not expose them, so they are read from a TLS 1.2 handshake, which sends
 * them unencrypted. A server that requires TLS 1.3 therefore names none.
 */
export function fetchClientAuthorities(
  url: string,
  material: TlsMaterial,
): Promise<string[] | undefined> {
  const { host, port } = targetOf(url);
  const socket = connect({ host, port, lookup });
  const tap = new Duplex({
    read: () => undefined,
    write: (chunk, _encoding, written) => socket.write(chunk, written),
  });
  const tls = connectTls({
    socket: tap,
    ...contextOptions(material),
    ...(isIP(host) === 0 ? { servername: host } : {}),
    maxVersion: 'TLSv1.2',
    // No data is sent.
    rejectUnauthorized: false,
  });
  return new Promise(resolve => {
    const received: Buffer[] = [];
    const done = (): void => {
      clearTimeout(timer);
      tls.destroy();
      socket.destroy();
      resolve(parseClientAuthorities(Buffer.concat(received)));
    };
    const timer = setTimeout(done, PROBE_TIMEOUT_MS);
    socket.on('data', (chunk: Buffer) => {
      received.push(chunk);
      if (socket.bytesRead > MAX_HANDSHAKE_BYTES) done();
      else tap.push(chunk);
    });
    // The names precede any rejection of the client.
    socket.on('error', done).on('end', done);
    tls.on('error', done).on('secureConnect', done);
  });
}

/** Reads the CertificateRequest (RFC 5246, section 7.4.4) from the bytes that a server has sent. */
export function parseClientAuthorities(received: Buffer): string[] | undefined {
  try {
    const request = findCertificateRequest(new Fields(received));
    request.vector(1); // certificate_types
    request.vector(2); // supported_signature_algorithms
    const subjects = request.vector(2).readAll(list => formatName(list.vector(2).derValue()));
    return subjects.length === 0 ? undefined : subjects;
  } catch (error) {
    // The bytes ended without a complete request.
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

function findCertificateRequest(records: Fields): Fields {
  const fragments: Buffer[] = [];
  while (records.rest[0] === HANDSHAKE_RECORD) {
    records.take(3); // type and version
    fragments.push(records.vector(2).rest);
  }
  const messages = new Fields(Buffer.concat(fragments));
  while (messages.number(1) !== CERTIFICATE_REQUEST) messages.vector(3);
  return messages.vector(3);
}

/** A name is a sequence of sets of attributes, each with a type and a value. */
function formatName(name: Fields): string {
  const attributes = name.readAll(sets => sets.derValue().readAll(set => set.derValue())).flat();
  const format = (attribute: Fields): string => {
    const type = attribute.derValue().rest.toString('hex');
    return `${ATTRIBUTES[type] ?? type}=${attribute.derValue().rest.toString('utf8')}`;
  };
  return attributes.map(format).join(', ');
}

/** Reads fields that are preceded by their length. Throws a RangeError past the end. */
class Fields {
  rest: Buffer;

  constructor(bytes: Buffer) {
    this.rest = bytes;
  }

  take(length: number): Buffer {
    if (length > this.rest.length) throw new RangeError('the field is truncated');
    const taken = this.rest.subarray(0, length);
    this.rest = this.rest.subarray(length);
    return taken;
  }

  number(bytes: number): number {
    return this.take(bytes).readUIntBE(0, bytes);
  }

  vector(lengthBytes: number): Fields {
    return new Fields(this.take(this.number(lengthBytes)));
  }

  derValue(): Fields {
    this.take(1); // tag
    const length = this.number(1);
    return length < 0x80 ? new Fields(this.take(length)) : this.vector(length - 0x80);
  }

  /** Repeats `read` until no bytes are left. */
  readAll<T>(read: (fields: Fields) => T): T[] {
    const items: T[] = [];
    while (this.rest.length > 0) items.push(read(this));
    return items;
  }
}
