import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { probePath } from '../../src/base/net/black-hole.ts';
import { useFakeClock } from '../kit/clock.ts';
import { until } from '../kit/until.ts';

type Outcome = 'works' | 'hangs' | 'fails';

test.each<[string, Outcome[], Outcome, string]>([
  ['large messages get through', ['works'], 'works', 'clear'],
  ['only large messages hang', ['hangs', 'hangs'], 'works', 'black hole'],
  ['an outage has just ended', ['hangs', 'works'], 'works', 'clear'],
  ['all messages hang', ['hangs'], 'hangs', 'unknown'],
  ['the server refuses the large message', ['fails'], 'works', 'unknown'],
])('the state of a path if %s', async (_, large, small, expected) => {
  useFakeClock();
  let smallRequests = 0;
  const server = createServer(socket => {
    socket.once('data', () => {
      smallRequests += 1;
      if (small === 'works') socket.end('ok');
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  let largeRequests = 0;
  const echoLarge = async (signal: AbortSignal): Promise<void> => {
    const outcome = large[largeRequests++];
    if (outcome === 'hangs') await once(signal, 'abort');
    if (outcome !== 'works') throw new Error('no echo');
  };
  const { port } = server.address() as AddressInfo;
  const probe = { name: 'a', host: '127.0.0.1', port, smallRequest: 'x', echoLarge };

  const state = probePath(probe, new AbortController().signal);
  if (large[0] === 'hangs') {
    await vi.advanceTimersByTimeAsync(4_000);
    await until(() => smallRequests === 1 && largeRequests === large.length, 'the next request');
    await vi.advanceTimersByTimeAsync(4_000);
  }
  expect(await state).toBe(expected);
  expect(largeRequests).toBe(large.length);
});
