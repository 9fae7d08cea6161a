// @module-tag ci
// @module-tag data-safety

import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { generateKeyPair } from '../../src/history/archive/format/keys.ts';
import type { Period } from '../../src/history/archive/status.ts';
import { run, succeed, write } from '../history/commands.ts';
import { binariesFor } from '../kit/binaries.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { firstVariant } from '../kit/nightly.ts';
import type { Syncer } from '../kit/syncer.ts';
import { headerOf, OrdinaryPair } from '../replica/kit/ordinary-pair.ts';

const programs = await binariesFor('3.6');

/** Each site has its own CA, so a client of the promoted cluster needs that site's files. */
async function siteOf(certs: CertificateFolder, name: 'source' | 'dest') {
  const authority = await Authority.create(name);
  const ca = certs.write(`${name}-ca.crt`, authority.pem);
  const { cert, key } = await certs.issue(authority, name, { name: `${name}-server` });
  const client = (at: string) => [
    `--${at}cacert=${ca}`,
    `--${at}cert=${cert}`,
    `--${at}key=${key}`,
    `--${at}user=root:secret`,
  ];
  const tls = { client: [`--trusted-ca-file=${ca}`, `--cert-file=${cert}`, `--key-file=${key}`] };
  return { programs, tls, ctlFlags: client(''), args: client(`${name}-`) };
}

/** Writes a key, and waits until the archive has it. Returns its revision. */
async function archived(instance: Syncer, cluster: EtcdCluster, source: string): Promise<number> {
  const revision = await write(cluster, 'put', `by-${source}`, 'x');
  const [{ id }, now] = [await headerOf(cluster), new Date().toISOString()];
  await instance.until(({ archive }) => {
    const last = archive?.periods?.at(-1);
    return last?.cluster_id === id && last.source === source && last.to > now;
  });
  return revision;
}

test.each(firstVariant(['replica', 'mirror']))(
  'with TLS and auth, the archive of a %s follows a failover and a failback, and check proves it',
  async mode => {
    using files = new CertificateFolder();
    const [source, dest] = [await siteOf(files, 'source'), await siteOf(files, 'dest')];
    await using pair = await OrdinaryPair.start(source, dest);
    const { a, b } = pair;
    for (const cluster of [a, b]) {
      await cluster.etcdctl(['user', 'add', 'root:secret']);
      await cluster.etcdctl(['auth', 'enable']);
    }
    const { recipient, identityFile } = await generateKeyPair();
    const identity = `--archive-identity=${files.write('key.txt', identityFile)}`;
    await using store = await mkdtempDisposable(join(tmpdir(), 'etcd-syncer-archive-'));
    const archive = `--archive=${store.path}`;
    pair.args.splice(0, 1, `--mode=${mode}`, ...source.args, ...dest.args, archive);
    pair.args.push(`--archive-recipient=${recipient}`, '--archive-interval=1s');
    const instance = await pair.createInstance();
    const check = async (...args: string[]) =>
      JSON.parse(await pair.succeed(instance, 'check', '--json', ...args));
    await write(a, 'put', 'first', 'x');
    instance.start();
    await instance.caughtUp();
    await archived(instance, a, 'raft');
    expect(await check()).toMatchObject({
      result: 'equal',
      differences: 0,
      archive: { restored: { from: 'local-history' }, comparison: { hash: 'equal' } },
    });

    await Promise.all(a.members.map(member => member.stop('SIGKILL')));
    await pair.succeed(instance, 'promote', '--accept-loss');
    const promoted = await archived(instance, b, 'watch');
    expect((await b.etcdctl(['member', 'list'])).trim().split('\n')).toHaveLength(1);
    const { archive: whilePromoted } = await check(identity);
    expect(whilePromoted).toMatchObject({ result: 'equal', restored: { from: 'archive' } });
    expect(whilePromoted.restored.revision).toBeGreaterThanOrEqual(promoted);

    for (const member of a.members) member.start();
    await a.ready();
    await pair.operate(instance, 'failback');
    await archived(instance, b, 'raft');
    const primary = dest.args.map(arg => arg.replace('--dest-', '--source-'));
    const elsewhere = ['check', archive, `--source-endpoints=${b.endpoints}`, ...primary];
    const report = JSON.parse(await succeed(...elsewhere, identity, '--json')).archive;
    expect(report.periods.map((each: Period) => each.source)).toEqual(['raft', 'watch', 'raft']);
    expect(await run(...elsewhere)).toMatchObject({
      code: 3,
      stdout: expect.stringContaining('ARCHIVE_KEY'),
    });
    expect(instance.output).not.toMatch(/ARCHIVE_[A-Z]+|HISTORY_FAILED/);
  },
);
