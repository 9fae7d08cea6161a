import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer as createHttpServer, type Server } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { openStore } from '../../../src/history/archive/stores/open-store.ts';
import { Authority } from '../../kit/certs.ts';
import { names, newFolder } from './store-contract.ts';

beforeEach(() => {
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'id');
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'secret');
  vi.stubEnv('AWS_CA_BUNDLE', undefined);
  vi.stubEnv('AWS_MAX_ATTEMPTS', '1');
});
afterEach(() => void vi.unstubAllEnvs());

async function listAt(scheme: string, server: Server): Promise<string[]> {
  if (!server.listening) await once(server.listen(0, '127.0.0.1'), 'listening');
  const endpoint = `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`;
  using store = await openStore({ url: 's3://backups/prod', endpoint });
  return await names(store, 'bases/');
}

function failure(text: string) {
  return { code: 'ARCHIVE_STORE', message: expect.stringContaining(text) };
}

test('a private CA is trusted only if AWS_CA_BUNDLE has it', async () => {
  const authority = await Authority.create('store');
  await using server = createHttpsServer(await authority.issue({ name: 's3' }), (_, response) =>
    response.end('<ListVersionsResult></ListVersionsResult>'),
  );
  const list = () => listAt('https', server);
  await expect(list()).rejects.toMatchObject(failure('set AWS_CA_BUNDLE'));

  const bundle = join(await newFolder(), 'ca.crt');
  vi.stubEnv('AWS_CA_BUNDLE', bundle);
  await expect(list()).rejects.toMatchObject(failure(`AWS_CA_BUNDLE: ${bundle}`));
  await writeFile(bundle, (await Authority.create('other')).pem);
  await expect(list()).rejects.toMatchObject(failure('set AWS_CA_BUNDLE'));
  await writeFile(bundle, authority.pem);
  expect(await list()).toEqual([]);
});

test.each([
  ['http', 'HTTP status 400, but not in the protocol of S3: check --archive-endpoint'],
  ['https', 'does not use TLS'],
])('a server that is no S3 store is named, with %s', async (scheme, cause) => {
  await using server = createHttpServer((_, response) =>
    response.writeHead(400).end('Client sent an HTTP request to an HTTPS server.\n'),
  );
  await expect(listAt(scheme, server)).rejects.toMatchObject(failure(cause));
});
