// @module-tag ci

import { pino } from 'pino';
import { expect, test } from 'vitest';
import { type ByteString, utf8ToByteString } from '../../../src/base/model/bytes.ts';
import { TlsSource } from '../../../src/base/tls/tls.ts';
import { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { toNumber } from '../../../src/etcd/client/int64.ts';
import type { OwnLease } from '../../../src/etcd/client/own-writes.ts';
import { Writer } from '../../../src/etcd/wire/cursor.ts';
import { writePutOp, writeTouchOp } from '../../../src/etcd/wire/txn-encode.ts';
import { availableReleases } from '../../kit/binaries.ts';
import { Authority, CertificateFolder } from '../../kit/certs.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { FaultLink } from '../../kit/fault-link.ts';

const releases = await availableReleases();
const release = releases.find(({ line }) => line === '3.5') ?? releases.at(-1);
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');
const programs = release;

test('the plain HTTP/2 client handles certificates, auth, errors and a restart like the gRPC client', async () => {
  using certs = new CertificateFolder();
  const authority = await Authority.create('the authority');
  const ca = certs.write('ca.crt', authority.pem);
  const { cert, key } = await certs.issue(authority, 'both', { name: 'both' });
  const flags = [`--trusted-ca-file=${ca}`, `--cert-file=${cert}`, `--key-file=${key}`];
  const ctlFlags = [`--cacert=${ca}`, `--cert=${cert}`, `--key=${key}`];
  const tls = { client: ['--client-cert-auth', ...flags] };
  await using cluster = await EtcdCluster.start({ programs, tls, ctlFlags });
  for (const args of ['user add root:secret', 'user grant-role root root', 'auth enable']) {
    await cluster.etcdctl(args.split(' '));
  }
  const login = { user: 'root', password: 'secret' };
  const material = await TlsSource.open({ ca, cert, key }, pino({ level: 'silent' }));
  const client = new EtcdClient({
    endpoints: cluster.endpoints,
    tls: material,
    ownPrefix: '' as ByteString,
    ...login,
  });
  const { bulk } = client;
  const existingKey = utf8ToByteString('there');
  const put = new Writer(64);
  writePutOp(put, existingKey, Buffer.from('v'), 0n);
  const touch = (name: string): Promise<unknown> => {
    const writer = new Writer(64);
    writeTouchOp(writer, utf8ToByteString(name));
    return bulk.txn(writer.finish());
  };
  try {
    expect((await bulk.txn(put.finish())).succeeded).toBe(true);
    await touch('there');
    const { kvs } = await client.range({ key: Buffer.from('there') });
    expect([toNumber(kvs?.[0]?.version), String(kvs?.[0]?.value)]).toEqual([2, 'v']);
    await expect(touch('missing')).rejects.toMatchObject({
      details: { etcd: 'etcdserver: key not found', method: 'KV/Txn' },
    });
    const grant = () => bulk.grantOwnLease(60, -7n as OwnLease);
    await grant();
    const duplicateGrant = grant();
    await expect(duplicateGrant).rejects.toThrow('lease already exists');

    const [member] = cluster.members;
    await member?.stop('SIGKILL');
    await expect(touch('there')).rejects.toMatchObject({ code: 'DEST_UNREACHABLE' });
    member?.start();
    // The restart invalidates the member's auth tokens.
    await expect
      .poll(() => touch('there').then(() => 'done', String), { timeout: 30_000 })
      .toBe('done');
  } finally {
    client.close();
  }
  await expect(touch('there')).rejects.toThrow('the client is closed');
}, 120_000);

test('receives every response to many concurrent calls over TLS', async () => {
  using certs = new CertificateFolder();
  const authority = await Authority.create('the authority');
  const ca = certs.write('ca.crt', authority.pem);
  const { cert, key } = await certs.issue(authority, 'both', { name: 'both' });
  const tls = { client: [`--cert-file=${cert}`, `--key-file=${key}`] };
  await using cluster = await EtcdCluster.start({ programs, tls, ctlFlags: [`--cacert=${ca}`] });
  const material = await TlsSource.open({ ca, cert, key }, pino({ level: 'silent' }));
  const anonymous = { user: undefined, password: undefined };
  const ownPrefix = '' as ByteString;
  using client = new EtcdClient({
    endpoints: cluster.endpoints,
    tls: material,
    ownPrefix,
    ...anonymous,
  });
  const put = new Writer(64);
  writePutOp(put, utf8ToByteString('key'), Buffer.from('v'), 0n);
  const request = put.finish();
  const revisions = new Set<number>();
  const sendMany = async (): Promise<void> => {
    for (let i = 0; i < 40; i += 1) {
      revisions.add(toNumber((await client.bulk.txn(request)).header?.revision));
    }
  };
  await Promise.all(Array.from({ length: 128 }, sendMany));
  expect(revisions.size).toBe(128 * 40);
});

test('replaces a connection to a member without a leader, since its address may lead to other members', async () => {
  await using broken = await EtcdCluster.start({ programs, size: 2 });
  await using healthy = await EtcdCluster.start({ programs });
  await using link = await FaultLink.start(healthy.endpoints[0]);
  const anonymous = { tls: undefined, user: undefined, password: undefined };
  using direct = new EtcdClient({ endpoints: broken.endpoints.slice(0, 1), ...anonymous });
  using client = new EtcdClient({ endpoints: [link.url], ...anonymous });
  const read = (reader: EtcdClient) =>
    reader.range({ key: Buffer.from('a') }).then(() => 'read', String);
  await broken.members[1]?.stop('SIGKILL');
  await expect.poll(() => read(direct), { timeout: 30_000 }).toContain('no leader');
  link.target = broken.endpoints[0] ?? '';
  expect(await read(client.bulk)).toContain('no leader');
  link.target = healthy.endpoints[0] ?? '';
  expect(await read(client.bulk)).toBe('read');
});
