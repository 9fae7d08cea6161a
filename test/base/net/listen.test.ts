import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server } from 'node:net';
import { networkInterfaces } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { remoteAddressOf } from '../../../src/base/net/addresses.ts';
import { listenOn } from '../../../src/base/net/listen.ts';

const hasIpv6 = Object.values(networkInterfaces())
  .flat()
  .some(each => each?.address === '::1');

async function listening(host: string, port = 0): Promise<Server> {
  const server = createServer(socket => socket.end(remoteAddressOf(socket) ?? ''));
  onTestFinished(() => void server.close());
  await listenOn(server, host, port);
  return server;
}

function portOf(server: Server): number {
  return (server.address() as AddressInfo).port;
}

/** Connects, and returns the client's address as the server reports it. */
async function addressSeenBy(server: Server, host: string): Promise<string> {
  return String((await once(connect(portOf(server), host), 'data'))[0]);
}

test('0.0.0.0 accepts IPv4 clients, and reports their addresses without an IPv6 prefix', async () => {
  expect(await addressSeenBy(await listening('0.0.0.0'), '127.0.0.1')).toBe('127.0.0.1');
});

test.runIf(hasIpv6).each(['0.0.0.0', '[::]'])('%s accepts IPv6 clients', async host => {
  expect(await addressSeenBy(await listening(host), '::1')).toBe('::1');
});

test('binds only the address that is given', async () => {
  expect((await listening('127.0.0.1')).address()).toMatchObject({ address: '127.0.0.1' });
});

test('0.0.0.0 fails if the port is in use on an IPv4 address', async () => {
  const port = portOf(await listening('127.0.0.1'));
  await expect(listening('0.0.0.0', port)).rejects.toMatchObject({ code: 'EADDRINUSE' });
});
