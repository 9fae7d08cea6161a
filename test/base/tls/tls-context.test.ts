import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { call } from '../../../src/base/http/client.ts';
import { type TlsFiles, TlsSource } from '../../../src/base/tls/tls.ts';
import { createHttpsServer } from '../../../src/base/tls/tls-context.ts';
import { Authority, CertificateFolder } from '../../kit/certs.ts';

const root = await Authority.create('root');
const intermediate = await Authority.create('intermediate', root);
const sibling = await Authority.create('sibling', root);
const expired = await Authority.create('expired', root, -1);
const namesake = await Authority.create('intermediate', root);
const child = await Authority.create('child', intermediate);

let folder: CertificateFolder;
beforeEach(() => {
  folder = new CertificateFolder();
});
afterEach(() => folder[Symbol.dispose]());

/** The certificate comes with its chain, which must not earn it any trust. */
async function writeFiles(name: string, issuer: Authority, trusted: Authority): Promise<TlsFiles> {
  const { cert, key } = await issuer.issue({ name });
  return {
    ca: folder.write(`${name}-ca.crt`, trusted.pem),
    cert: folder.write(`${name}.crt`, cert + issuer.pem + root.pem),
    key: folder.write(`${name}.key`, key),
  };
}

async function open(name: string, issuer: Authority, trusted: Authority): Promise<TlsSource> {
  const tls = await TlsSource.open(
    await writeFiles(name, issuer, trusted),
    pino({ level: 'silent' }),
  );
  onTestFinished(() => tls.close());
  return tls;
}

/** Starts a server that responds with whether it trusts the client. */
async function serve(tls: TlsSource): Promise<string> {
  const server = createHttpsServer(tls, { rejectUnauthorized: false });
  server.on('request', ({ socket }, response) =>
    response.end(`${(socket as TLSSocket).authorized}`),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server[Symbol.asyncDispose]());
  return `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const CHAINS = [
  ['that CA is accepted', intermediate, intermediate, undefined],
  ['a CA below it is accepted', child, intermediate, undefined],
  ['its root is refused', root, intermediate, 'TLS_UNTRUSTED'],
  ['a sibling is refused', sibling, intermediate, 'TLS_UNTRUSTED'],
  ['a sibling of the same name is refused', namesake, intermediate, 'TLS_UNTRUSTED'],
  ['that CA is refused once it has expired', expired, expired, 'TLS_EXPIRED'],
] as const;

test.each(CHAINS)('with an intermediate CA, a server from %s', async (_, issuer, trusted, code) => {
  const url = await serve(await open('server', issuer, root));
  const response = call(url, { path: '/', tls: await open('client', root, trusted) });
  expect(await response.catch(error => error.code)).toBe(code ?? true);
});

test.each(CHAINS)('with an intermediate CA, a client from %s', async (_, issuer, trusted, code) => {
  const url = await serve(await open('server', root, trusted));
  const tls = await open('client', issuer, root);
  // After a bad signature, Node.js may close the connection instead.
  expect(await call(url, { path: '/', tls }).catch(() => false)).toBe(code === undefined);
});

test('both sides follow renewed files to another intermediate CA', async () => {
  const server = await open('server', intermediate, intermediate);
  const tls = await open('client', intermediate, intermediate);
  const url = await serve(server);
  expect(await call(url, { path: '/', tls })).toBe(true);

  await writeFiles('server', sibling, sibling);
  await writeFiles('client', sibling, sibling);
  await Promise.all([server.refresh(), tls.refresh()]);
  expect(await call(url, { path: '/', tls })).toBe(true);
  expect(await call(url, { path: '/', tls: await open('old', intermediate, sibling) })).toBe(false);
});

test('the error names an expired CA, rather than the dates of the valid certificate', async () => {
  const url = await serve(await open('server', expired, root));
  await expect(call(url, { path: '/', tls: await open('client', root, expired) })).rejects.toThrow(
    /a CA in its chain has expired .*CN=expired in \S+client-ca.crt is only valid/,
  );
});
