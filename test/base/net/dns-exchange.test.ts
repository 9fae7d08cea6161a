import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { describe, expect, onTestFinished, test } from 'vitest';
import { exchange } from '../../../src/base/net/dns-exchange.ts';
import { decodeResponse, encodeQuery, isResponseTo } from '../../../src/base/net/dns-message.ts';
import { freePort } from '../../kit/ports.ts';
import { until } from '../../kit/until.ts';
import { NameServer } from './kit/name-server.ts';

const address = '127.0.0.1';
const QUERY = encodeQuery(7, 'b.test', 'A');
const { signal } = new AbortController();

async function responseTo(query: Buffer): Promise<Buffer> {
  const server = new NameServer({ '*': 'alias 10.0.0.1' });
  return (await server.respond(query, 'udp')) ?? expect.unreachable();
}

describe.each(['udp', 'tcp'] as const)('over %s', protocol => {
  test('returns the response', async () => {
    const port = await freePort();
    using _ = await new NameServer({ 'b.test': '10.0.0.1' }).listen(address, port);
    const response = await exchange({ protocol, address, port }, QUERY, signal);
    expect(decodeResponse(response, 'A')).toEqual({ kind: 'found', addresses: ['10.0.0.1'] });
  });

  test('reports a closed port', async () => {
    const response = exchange({ protocol, address, port: await freePort() }, QUERY, signal);
    await expect(response).rejects.toMatchObject({ code: 'ECONNREFUSED' });
  });

  test('can be cancelled', async () => {
    const [port, server] = [await freePort(), new NameServer({ '*': 'silent' })];
    using _ = await server.listen(address, port);
    const cancellation = new AbortController();
    const response = exchange({ protocol, address, port }, QUERY, cancellation.signal);
    await until(() => server.asked.size > 0, 'the query');
    cancellation.abort();
    await expect(response).rejects.toMatchObject({ code: 'ABORT_ERR' });
  });
});

test('ignores datagrams that do not respond to the query, and sends it again', async () => {
  const others = [encodeQuery(8, 'b.test', 'A'), encodeQuery(7, 'c.test', 'A')];
  const right = await responseTo(QUERY);
  const rounds = [[Buffer.of(0), QUERY, ...(await Promise.all(others.map(responseTo)))], [right]];
  const server = createSocket('udp4', (_, from) => {
    for (const message of rounds.shift() ?? []) server.send(message, from.port, address);
  });
  await once(server.bind(0, address), 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address();
  expect(await exchange({ protocol: 'udp', address, port }, QUERY, signal)).toEqual(right);
});

test('takes no part of a response for an answer', async () => {
  const response = await responseTo(QUERY);
  const parts = [...response.keys()].map(length => response.subarray(0, length));
  const answers = parts
    .filter(part => isResponseTo(QUERY, part))
    .map(part => decodeResponse(part, 'A'));
  expect(new Set(answers.map(({ kind }) => kind))).toEqual(new Set(['failed']));
});
