// @module-tag ci
// @module-tag data-safety

import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3, type IOptions } from 'etcd3';
import { afterAll, expect, test, vi } from 'vitest';
import { listed, startRestored, succeed } from '../history/commands.ts';
import { TestArchive, untilArchived } from '../kit/archive.ts';
import { binariesFor } from '../kit/binaries.ts';
import type { EtcdBinaries } from '../kit/binaries-types.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { atNight, firstVariant } from '../kit/nightly.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { Seaweed } from '../kit/seaweed.ts';
import { withServerName } from '../kit/server-name.ts';
import { Syncer } from '../kit/syncer.ts';
import { Ledger, readVisible, SECRET } from './ledger.ts';

const SEED = Number(process.env.ARCHIVE_SEED ?? 119);
const MOMENTS = atNight('more-seeds', 10) ?? 4;
const ROOT = { username: 'root', password: 'root-password' };
const LOGIN = `${ROOT.username}:${ROOT.password}`;
/** Separates a moment from the writes around it, whose times are those of their arrival. */
const QUIET_MS = 700;
/** A watch learns of users, and of leases without keys, only at its next poll. */
const POLL_MS = { leases: 4_000, users: 13_000, usersOn34: 65_000 };

type Source = 'raft' | 'watch';

function connect({ endpoints }: EtcdCluster, options: Partial<IOptions> = {}): Etcd3 & Disposable {
  const client = new Etcd3({ hosts: endpoints.map(withServerName), ...options });
  return Object.assign(client, { [Symbol.dispose]: () => client.close() });
}

async function hashOf(cluster: EtcdCluster): Promise<number> {
  return JSON.parse(await cluster.etcdctl(['endpoint', 'hashkv', '-w', 'json']))[0].HashKV.hash;
}

afterAll(() => void vi.unstubAllEnvs());

/** The commands then have the credentials, which are the same for every server. */
async function newArchive(server?: Seaweed, bucket?: string): Promise<TestArchive> {
  const archive = await TestArchive.create(server, bucket);
  for (const [name, value] of Object.entries(archive.env)) vi.stubEnv(name, value);
  return archive;
}

function serviceFlags(source: Source, { endpoints }: EtcdCluster, archive: TestArchive): string[] {
  const from = [source === 'raft' ? '--join' : '--source=watch', `--source-endpoints=${endpoints}`];
  return [...from, ...archive.writerFlags];
}

/** Starts a primary with mutual TLS on both ports, and with auth. */
async function startSecured(programs: EtcdBinaries, certs: CertificateFolder) {
  const authority = await Authority.create('the authority');
  const ca = certs.write('ca.crt', authority.pem);
  const { cert, key } = await certs.issue(authority, 'host', { name: 'host' });
  const files = [`trusted-ca-file=${ca}`, `cert-file=${cert}`, `key-file=${key}`];
  const server = (port: string) => ['client-cert-auth', ...files].map(flag => `--${port}${flag}`);
  const client = [`cacert=${ca}`, `cert=${cert}`, `key=${key}`, `user=${LOGIN}`];
  const primary = await EtcdCluster.start({
    programs,
    tls: { client: server(''), peer: server('peer-') },
    ctlFlags: client.slice(0, 3).map(flag => `--${flag}`),
  });
  for (const line of [`user add ${LOGIN}`, 'user grant-role root root', 'auth enable']) {
    if (line.includes('grant')) await primary.etcdctl(['role', 'add', 'root']);
    await primary.etcdctl(line.split(' '));
  }
  primary.ctlFlags = client.map(flag => `--${flag}`);
  const [rootCertificate, certChain, privateKey] = [ca, cert, key].map(path => readFileSync(path));
  return {
    primary,
    credentials: { rootCertificate, certChain, privateKey } as NonNullable<IOptions['credentials']>,
    clientFlags: client.map(flag => `--source-${flag}`),
    peerFlags: files.map(flag => `--peer-${flag}`),
  };
}

async function restoreRandomMoments(programs: EtcdBinaries, source: Source, server?: Seaweed) {
  using certs = new CertificateFolder();
  using archive = await newArchive(server);
  const secured = await startSecured(programs, certs);
  await using primary = secured.primary;
  const flags = [...serviceFlags(source, primary, archive), ...secured.clientFlags];
  await using syncer = await Syncer.create(
    [...flags, ...secured.peerFlags, '--archive-interval=1s', '--log-level=trace'],
    { scheme: 'https' },
  );
  syncer.start();
  await untilArchived(syncer);

  using client = connect(primary, { auth: ROOT, credentials: secured.credentials });
  const ledger = new Ledger(client, SEED);
  const moments = [];
  for (let i = 0; i < MOMENTS; i += 1) {
    await ledger.write(40);
    const changesUsers = i % 6 === 1;
    if (changesUsers) await ledger.changeUsers();
    // Older releases can drop the events that a compaction overtakes, which leaves a gap with a watch.
    if (i % 4 === 2)
      await sleep(source === 'watch' ? POLL_MS.leases : 0).then(() => ledger.compact());
    await ledger.put();
    const usersMs = programs.line === '3.4' ? POLL_MS.usersOn34 : POLL_MS.users;
    await sleep(source === 'raft' ? QUIET_MS : changesUsers ? usersMs : POLL_MS.leases);
    const { state } = ledger;
    const target =
      i % 2 === 0 ? `--time=${new Date().toISOString()}` : `--revision=${state.revision}`;
    moments.push({ state, target, hash: await hashOf(primary) });
    await sleep(QUIET_MS);
    // A revision stands for the last moment at which the cluster had it.
    await ledger.put();
    if (i === 1) {
      await syncer.kill();
      syncer.start();
      await untilArchived(syncer);
    }
  }
  await untilArchived(syncer);
  await syncer.until(status => status.archive?.proven_at !== undefined);
  await syncer.kill();
  expect(syncer.output).not.toContain(SECRET);
  if (server === undefined) expectNothingInTheClear(archive.url);

  for (const { state, target, hash } of moments) {
    const ctlFlags = [`--user=${LOGIN}`];
    await using restored = await startRestored(programs, [...archive.readerFlags, target], {
      ctlFlags,
    });
    using reader = connect(restored, { auth: ROOT });
    expect(await readVisible(reader), target).toEqual(state);
    if (source === 'raft') expect(await hashOf(restored), target).toBe(hash);
  }
}

function expectNothingInTheClear(folder: string): void {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true }).filter(each =>
    each.isFile(),
  );
  expect(files.length).toBeGreaterThan(MOMENTS);
  for (const { parentPath, name } of files) {
    const bytes = readFileSync(join(parentPath, name));
    expect(`${parentPath}/${name} ${bytes.toString('latin1')}`).not.toContain(SECRET);
    // Compression alone would hide the text too.
    if (name.includes('.db') || parentPath.includes('slices'))
      expect(bytes.includes('age-encryption.org/v1\n'), name).toBe(true);
  }
}

// Each release has both sources, and each source both stores.
for (const [i, programs] of (await releasesForLongSuites(1)).entries())
  for (const [j, source] of firstVariant(['raft', 'watch'] as const).entries()) {
    const isBucket = (i + j) % 2 === 1;
    test.concurrent(`on ${programs.version} with TLS and auth, random moments of a ${source} archive in a ${isBucket ? 'bucket' : 'folder'} equal the ledger`, {
      tags: isBucket ? ['weed'] : [],
      timeout: 900_000,
    }, async () => {
      await using server = isBucket ? await Seaweed.start() : undefined;
      await restoreRandomMoments(programs, source, server);
    });
  }

test("a locked bucket restores the periods that the status reported, after the loss of the site and the misuse of the service's credential", {
  tags: ['weed'],
}, async () => {
  const programs = await binariesFor('3.6');
  await using server = await Seaweed.start();
  const Bucket = await server.createBucket('locked');
  using archive = await newArchive(server, Bucket);
  await using primary = await EtcdCluster.start({ programs });
  await using syncer = await Syncer.create(serviceFlags('raft', primary, archive));
  syncer.start();
  await untilArchived(syncer);

  using client = connect(primary);
  const ledger = new Ledger(client, SEED);
  const states = new Map<number, unknown>();
  const writing = (async () => {
    for (;;) {
      await ledger.put();
      states.set(ledger.state.revision, ledger.state.keys);
      await sleep(5);
    }
  })().catch((error: unknown) => error);
  await sleep(1_000);
  const claimed = ledger.state.revision;
  await untilArchived(syncer);
  await Promise.all([syncer.kill(), ...primary.members.map(member => member.stop('SIGKILL'))]);
  client.close();
  await writing;
  for (const { dataDir } of [syncer, ...primary.members]) rmSync(dataDir, { recursive: true });

  const { Versions = [] } = await server.client.listObjectVersions({ Bucket });
  for (const [i, { Key, VersionId }] of Versions.entries()) {
    await expect(server.client.deleteObject({ Bucket, Key, VersionId })).rejects.toThrow();
    await server.client.putObject({ Bucket, Key, Body: 'pay to get it back' });
    if (i % 2 === 0) await server.client.deleteObject({ Bucket, Key });
  }

  expect(await succeed('status', ...archive.locationFlags)).toMatch(
    /revision 1\b.*add --archive-as-of/s,
  );
  await using restored = await startRestored(programs, archive.readerFlags);
  using reader = connect(restored);
  const { kvs, header } = await reader.kv.range({ key: Buffer.of(0), range_end: Buffer.of(0) });
  const revision = Number(header.revision);
  expect(revision).toBeGreaterThanOrEqual(claimed);
  expect(kvs.length).toBeGreaterThan(0);
  expect((await readVisible(reader)).keys).toEqual(states.get(revision));
  const writes = await listed(...archive.readerFlags, `--revisions=${claimed}`);
  expect(JSON.stringify(writes)).toContain(SECRET);
});
