import { SocketAddress } from 'node:net';

/* DNS queries for addresses (RFC 1035). Node.js's own client hides the flags of a response. */

const HEADER_BYTES = 12;
const TYPES = { A: 1, AAAA: 28, OPT: 41 } as const;
const CLASS_INTERNET = 1;
const FLAGS = {
  response: 0x8000,
  authoritative: 0x400,
  truncated: 0x200,
  recursionDesired: 0x100,
  recursionAvailable: 0x80,
} as const;
const CODES = ['NOERROR', 'FORMERR', 'SERVFAIL', 'NXDOMAIN', 'NOTIMP', 'REFUSED'];
/** The EDNS record that allows responses of 1,232 bytes over UDP, as Go's does. */
const EDNS = Buffer.concat([Buffer.of(0), words(TYPES.OPT, 1_232, 0, 0, 0)]);
/** From this value on, a label's length starts a pointer to the rest of the name. */
const POINTER = 0xc0;

export type AddressType = 'A' | 'AAAA';

export type Answer =
  | { readonly kind: 'found'; readonly addresses: readonly string[] }
  /** `absent`: the name has no address. `failed`: whether it has one is unknown. */
  | { readonly kind: 'absent' | 'failed'; readonly reason: string };

interface ResourceRecord {
  readonly type: number;
  readonly ttl: number;
  readonly data: Buffer;
}

/** @param name a valid name without the trailing dot */
export function encodeQuery(id: number, name: string, type: AddressType): Buffer {
  return Buffer.concat([
    words(id, FLAGS.recursionDesired, 1, 0, 0, 1),
    ...[...name.split('.'), ''].map(label => Buffer.of(label.length, ...Buffer.from(label))),
    words(TYPES[type], CLASS_INTERNET),
    EDNS,
  ]);
}

/** Whether a message has the query's ID and question. The functions below require that. */
export function isResponseTo(query: Buffer, message: Buffer): boolean {
  const question = (bytes: Buffer): string =>
    bytes.toString('latin1', HEADER_BYTES, query.length - EDNS.length).toLowerCase();
  return (
    question(message) === question(query) &&
    message.readUInt16BE(0) === query.readUInt16BE(0) &&
    hasFlag(message, 'response') &&
    message.readUInt16BE(4) === 1
  );
}

export function isTruncated(response: Buffer): boolean {
  return hasFlag(response, 'truncated');
}

/** Interprets a response as Go does. A reason continues the sentence "The server…". */
export function decodeResponse(response: Buffer, type: AddressType): Answer {
  const answerCount = response.readUInt16BE(6);
  const additionalCount = response.readUInt16BE(10);
  const records = readRecords(response, answerCount + response.readUInt16BE(8) + additionalCount);
  const upperBits = (records.find(record => record.type === TYPES.OPT)?.ttl ?? 0) >>> 24;
  const number = (upperBits << 4) | (response.readUInt8(3) & 0xf);
  const code = CODES[number] ?? `code ${number}`;
  if (code === 'NXDOMAIN') return { kind: 'absent', reason: 'does not know the name' };
  if (code !== 'NOERROR') return { kind: 'failed', reason: `responded with ${code}` };

  // A recursive server has followed any aliases, so the records' own names do not matter.
  const found = records.slice(0, answerCount).filter(record => record.type === TYPES[type]);
  const addressBytes = type === 'A' ? 4 : 16;
  if (records.length < answerCount || found.some(({ data }) => data.length !== addressBytes))
    return { kind: 'failed', reason: 'sent a malformed response' };
  if (found.length > 0) return { kind: 'found', addresses: found.map(addressIn) };

  const canKnow = hasFlag(response, 'authoritative') || hasFlag(response, 'recursionAvailable');
  return canKnow || answerCount + additionalCount > 0
    ? { kind: 'absent', reason: 'has no address for the name' }
    : { kind: 'failed', reason: 'responded with a lame referral' };
}

/** Stops early if the message does. */
function readRecords(message: Buffer, count: number): readonly ResourceRecord[] {
  const records: ResourceRecord[] = [];
  // The question is a name, a type and a class. A record adds a TTL, a length and the data.
  let end = endOfName(message, HEADER_BYTES) + 4;
  while (records.length < count) {
    const at = endOfName(message, end);
    if (at + 10 > message.length) break;
    end = at + 10 + message.readUInt16BE(at + 8);
    if (end > message.length) break;
    const data = message.subarray(at + 10, end);
    records.push({ type: message.readUInt16BE(at), ttl: message.readUInt32BE(at + 4), data });
  }
  return records;
}

function endOfName(message: Buffer, start: number): number {
  for (let at = start; ;) {
    const length = message[at] ?? 0;
    if (length === 0) return at + 1;
    if (length >= POINTER) return at + 2;
    at += 1 + length;
  }
}

function addressIn({ type, data }: ResourceRecord): string {
  if (type === TYPES.A) return data.join('.');
  const address = data.toString('hex').replace(/.{4}(?!$)/g, '$&:');
  return new SocketAddress({ address, family: 'ipv6' }).address;
}

function hasFlag(message: Buffer, flag: keyof typeof FLAGS): boolean {
  return (message.readUInt16BE(2) & FLAGS[flag]) !== 0;
}

function words(...values: readonly number[]): Buffer {
  return Buffer.from(values.flatMap(value => [value >> 8, value & 0xff]));
}
