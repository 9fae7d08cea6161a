import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

/**
 * The words that describe the response to a name, by that name, `*.DOMAIN` or `*`. Other names do
 * not exist.
 *
 * - IPv4 addresses, and IPv6 addresses of the form `fd00::N`.
 * - `SERVFAIL`, `REFUSED`, `NXDOMAIN` or `NODATA`. `flaky` is a SERVFAIL for the first query only.
 * - `alias`: a CNAME comes first.
 * - `truncated`: complete only over TCP.
 * - `silent`, `drops-aaaa`, or a delay such as `150ms`.
 */
export type Zone = Readonly<Record<string, string>>;

const HEADER_BYTES = 12;
const [A, CNAME, AAAA] = [1, 5, 28];
const CODES: Readonly<Record<string, number>> = { SERVFAIL: 2, NXDOMAIN: 3, REFUSED: 5 };

export class NameServer {
  /** The name and the numeric type of each query. */
  readonly asked: string[] = [];
  readonly zone: Zone;

  constructor(zone: Zone) {
    this.zone = zone;
  }

  /** Returns undefined for a query that is dropped. */
  async #respond(query: Buffer, protocol: 'udp' | 'tcp'): Promise<Buffer | undefined> {
    const { name, type, question } = parse(query);
    const isFirst = !this.asked.includes(`${name} ${type}`);
    this.asked.push(`${name} ${type}`);
    const words = this.#wordsFor(name);
    const has = (word: string): boolean => words.includes(word);
    if (has('silent') || (has('drops-aaaa') && type === AAAA)) return undefined;
    const delay = words.find(word => word.endsWith('ms'));
    if (delay !== undefined) await sleep(Number.parseInt(delay, 10));

    const code = CODES[has('flaky') && isFirst ? 'SERVFAIL' : (words[0] ?? '')] ?? 0;
    const isTruncated = has('truncated') && protocol === 'udp';
    const records = isTruncated || code !== 0 ? [] : words.flatMap(word => recordsOf(word, type));
    const flags = 0x8580 | (isTruncated ? 0x200 : 0) | code;
    const header = [query.readUInt16BE(0), flags, 1, records.length, 0, 0];
    return Buffer.from([
      ...header.flatMap(word => [word >> 8, word]),
      ...question,
      ...records.flat(),
    ]);
  }

  async listen(address: string, port: number): Promise<Disposable> {
    const udp = createSocket('udp4', async (query, from) => {
      const response = await this.#respond(query, 'udp');
      if (response !== undefined && tcp.listening) udp.send(response, from.port, from.address);
    });
    const tcp = createServer(socket => {
      // A client may leave once another server has responded.
      socket.on('error', () => undefined);
      socket.on('data', async (query: Buffer) => {
        const response = await this.#respond(query.subarray(2), 'tcp');
        if (response !== undefined)
          socket.write(Buffer.of(response.length >> 8, response.length, ...response));
      });
    });
    await once(tcp.listen(port, address), 'listening');
    await once(udp.bind(port, address), 'listening');
    return {
      [Symbol.dispose]() {
        tcp.close();
        udp.close();
      },
    };
  }

  #wordsFor(name: string): readonly string[] {
    const wildcard = Object.keys(this.zone).find(
      pattern => pattern.startsWith('*') && name.endsWith(pattern.slice(1)),
    );
    return (this.zone[name] ?? this.zone[wildcard ?? ''] ?? 'NXDOMAIN').split(' ');
  }
}

function parse(query: Buffer) {
  const labels: string[] = [];
  let at = HEADER_BYTES;
  for (let length = query.readUInt8(at); length > 0; length = query.readUInt8(at)) {
    labels.push(query.toString('latin1', at + 1, at + 1 + length));
    at += 1 + length;
  }
  const question = query.subarray(HEADER_BYTES, at + 5);
  return { name: labels.join('.').toLowerCase(), type: query.readUInt16BE(at + 1), question };
}

function recordsOf(word: string, wanted: number): number[][] {
  const record = (type: number, data: readonly number[]): number[][] => [
    [0xc0, HEADER_BYTES, 0, type, 0, 1, 0, 0, 0, 5, 0, data.length, ...data],
  ];
  if (word === 'alias') return record(CNAME, [1, 0x78, 0xc0, HEADER_BYTES]);
  if (wanted === A && word.includes('.')) return record(A, word.split('.').map(Number));
  if (wanted === AAAA && word.startsWith('fd00::'))
    return record(AAAA, [0xfd, ...Buffer.alloc(14), Number(word.at(-1))]);
  return [];
}
