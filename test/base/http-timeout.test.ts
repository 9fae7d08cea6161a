import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, test } from 'vitest';
import { SyncerError } from '../../src/base/errors/errors.ts';
import { call, hasTimedOut } from '../../src/base/http/client.ts';
import { replyError } from '../../src/base/http/reply.ts';

test('a timeout is recognized after it has been forwarded, and not by its text', async () => {
  const hanging = { path: '/hang', timeoutMs: 10 };
  await using server = createServer((request, response) => {
    if (request.url === '/forward') call(url, hanging).catch(error => replyError(response, error));
    if (request.url === '/text')
      replyError(response, new SyncerError('STATUS_UNREACHABLE', 'no response within 5 s'));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url: string = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  expect(await call(url, hanging).catch(hasTimedOut)).toBe(true);
  expect(await call(url, { path: '/forward' }).catch(hasTimedOut)).toBe(true);
  expect(await call(url, { path: '/text' }).catch(hasTimedOut)).toBe(false);
});
