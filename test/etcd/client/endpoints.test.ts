import { createServer } from 'node:http2';
import { type AddressInfo, createServer as createTcpServer, type Socket } from 'node:net';
import type { Client } from '@grpc/grpc-js';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { Endpoints } from '../../../src/etcd/client/endpoints.ts';
import { useFakeClock } from '../../kit/clock.ts';
import { until } from '../../kit/until.ts';

beforeEach(useFakeClock);

/** Starts a server that never responds, and counts its connections. */
async function silentServer() {
  let connections = 0;
  const server = createServer();
  server.on('session', () => {
    connections += 1;
  });
  server.on('stream', () => undefined);
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  return { url: `http://127.0.0.1:${port}`, connections: () => connections };
}

async function connected(client: Client): Promise<void> {
  await new Promise<void>((resolve, reject) =>
    client.waitForReady(Number.POSITIVE_INFINITY, error => (error ? reject(error) : resolve())),
  );
}

test('reconnects after a failure, since a name may lead to several members, but not once per failed call', async () => {
  const { url, connections } = await silentServer();
  const endpoints = new Endpoints([url], undefined);
  onTestFinished(() => endpoints.disconnect());
  const first = endpoints.client;
  await connected(first);
  endpoints.failOver(url);
  expect(endpoints.client).toBe(first);
  vi.advanceTimersByTime(10_000);
  // A batch and a keepalive fail together.
  for (const _ of [1, 2]) {
    endpoints.failOver(url);
    await connected(endpoints.client);
  }
  expect(connections()).toBe(2);
});

test('fails over to the next endpoint at once, unless another call already has', async () => {
  const [a, b] = [await silentServer(), await silentServer()];
  const endpoints = new Endpoints([a.url, b.url], undefined);
  onTestFinished(() => endpoints.disconnect());
  await connected(endpoints.client);
  vi.advanceTimersByTime(10_000);
  endpoints.failOver(a.url);
  endpoints.failOver(a.url);
  expect(endpoints.current).toBe(b.url);
  await connected(endpoints.client);
  endpoints.failOver(b.url);
  await connected(endpoints.client);
  expect([a.connections(), b.connections()]).toEqual([2, 1]);
});

test('does not restart a connection attempt that outlasts the deadline of a call', async () => {
  const { url, connections } = await silentServer();
  const endpoints = new Endpoints([url], undefined);
  onTestFinished(() => endpoints.disconnect());
  const first = endpoints.client;
  vi.advanceTimersByTime(10_000);
  endpoints.failOver(url);
  expect(endpoints.client).toBe(first);
  await connected(first);
  expect(connections()).toBe(1);
});

test('replaces a connection that was accepted but never answered', async () => {
  const member = createServer();
  const accepted: Socket[] = [];
  const listener = createTcpServer(socket => {
    // The first connection hangs, with no sign that the member is gone.
    if (accepted.push(socket) > 1) member.emit('connection', socket);
  });
  await new Promise<void>(resolve => listener.listen(0, '127.0.0.1', resolve));
  const url = `http://127.0.0.1:${(listener.address() as AddressInfo).port}`;
  const endpoints = new Endpoints([url], undefined);
  onTestFinished(() => {
    endpoints.disconnect();
    for (const socket of accepted) socket.destroy();
    listener.close();
  });
  const first = endpoints.client;
  first.getChannel().getConnectivityState(true);
  await until(() => accepted.length === 1, 'the first connection');
  vi.advanceTimersByTime(15_000);
  endpoints.failOver(url);
  expect(endpoints.client).toBe(first);
  vi.advanceTimersByTime(5_000);
  endpoints.failOver(url);
  await connected(endpoints.client);
  expect(accepted.length).toBe(2);
});
