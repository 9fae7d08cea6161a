import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { SyncerError } from '../../src/base/errors/errors.ts';
import { call } from '../../src/base/http/client.ts';
import { replyError, replyJson } from '../../src/base/http/reply.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { lastErrorFile } from '../../src/storage/data-dir/last-error.ts';

async function serve(listener: RequestListener): Promise<AsyncDisposable & { url: string }> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

test.each([
  ['/ha/log?after=7', 'PASSIVE_BEHIND', 'STANDBY_BEHIND'],
  ['/ha/replica', 'PASSIVE_WAITING', 'STANDBY_EARLY'],
  ['/v1/promote', 'PASSIVE_NOT_ENROLLED', 'PASSIVE_NOT_ENROLLED'],
] as const)('%s sends %s as %s, and this release understands it', async (path, code, sent) => {
  await using server = await serve((_, response) =>
    replyError(response, new SyncerError(code, 'not now')),
  );
  expect(await (await fetch(`${server.url}${path}`)).json()).toMatchObject({ code: sent });
  await expect(call(server.url, { path })).rejects.toMatchObject({ code });
});

test.each([
  [
    { phase: 'standby', ha: { role: 'standby', standby: { warm: true } } },
    { phase: 'passive', ha: { role: 'passive', passive: { warm: true } } },
  ],
  [
    { phase: 'replicating', ha: { role: 'writer', standbys: 0 } },
    { phase: 'replicating', ha: { role: 'writer', passive_instances: 0 } },
  ],
])('the status of release 0.6.0 is read with the present names (%#)', async (sent, read) => {
  await using server = await serve((_, response) => replyJson(response, sent));
  expect(await call(server.url, { path: '/status?fresh' })).toEqual(read);
});

test('a last error that release 0.6.0 stored is read with the present code', async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'etcd-syncer-last-error-'));
  const file = lastErrorFile(new DataDir(dir.path));
  const error = { message: 'no space left', at: '2027-01-05T17:24:39.000Z' };
  writeFileSync(file.path, JSON.stringify({ format: 1, code: 'STANDBY_COLD', ...error }));
  expect(await file.read()).toEqual({ code: 'PASSIVE_COLD', ...error });
});
