// @module-tag ci
// @module-tag data-safety

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { Authority, CertificateFolder } from '../../kit/certs.ts';
import type { EtcdMember } from '../../kit/cluster.ts';
import { firstRelease, nightlyTest } from '../../kit/nightly.ts';
import { Program } from '../../kit/program.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import { withServerName } from '../../kit/server-name.ts';
import { beginSwitchover, switchOver, untilAllEqual, untilOutcome } from '../../kit/switchover.ts';
import type { Syncer } from '../../kit/syncer.ts';
import { until } from '../../kit/until.ts';
import { extraMembers, startSwitchable } from '../switchover/fixture.ts';

const programs = await binariesFor('3.6');
const PROMOTE = ['promote', '--accept-loss', '--standby-only', '--mode=replica'];
const FEW_REVISIONS = '--bump-revision=1000';

async function run(...args: string[]) {
  await using program = new Program([...args, '--json']);
  const code = await program.exited();
  const { stdout, stderr } = program;
  return { code, output: stdout + stderr, report: JSON.parse(stdout || '{}') };
}

async function succeed(...args: string[]) {
  const { code, output, report } = await run(...args);
  expect(code, output).toBe(0);
  return report;
}

async function expectRefusal(text: string, ...args: string[]): Promise<void> {
  expect(await run(...args)).toMatchObject({ code: 3, output: expect.stringContaining(text) });
}

async function put(
  pair: ReplicaPair,
  key: string,
  member: EtcdMember | undefined,
): Promise<number> {
  return JSON.parse(await pair.ctl(['put', key, 'x', '-w', 'json'], member)).header.revision;
}

/** Returns the keys that the failback has saved. */
async function failBack(pair: ReplicaPair, syncer: Syncer): Promise<string[]> {
  syncer.start(['--after-promote']);
  await syncer.until(({ phase }) => phase === 'promoted');
  const { dataDir } = syncer;
  await succeed('failback', '--yes', `--data-dir=${dataDir}`);
  await untilAllEqual(pair);
  expect(await pair.ctl(['get', '--prefix', '__etcd_syncer__/'])).toMatch(
    /^__etcd_syncer__\/primary\/.*\n.*\n$/,
  );
  const folder = readdirSync(dataDir).find(name => name.startsWith('failback-')) ?? '';
  const lines = readFileSync(join(dataDir, folder, 'changes.jsonl'), 'utf8')
    .trim()
    .split('\n');
  return lines.map(line => JSON.parse(line).key);
}

nightlyTest('variant')(
  'a member that has missed a failover serves clients again, although the cluster is idle',
  async () => {
    await using pair = await startSwitchable({ programs: await binariesFor('3.7'), size: 3 });
    const [late] = pair.members as [EtcdMember];
    await Promise.all([late, ...pair.source.members].map(member => member.stop('SIGKILL')));
    await succeed('promote', '--accept-loss', ...pair.operatorArgs);
    late.start();
    await until(async () => (await put(pair, 'new', late)) > 1_000, 'the member to serve');
  },
);

test('a cluster that was never seeded, or is no standby, is left alone', async () => {
  await using pair = await ReplicaPair.start({ programs });
  const [source, standby] = [...pair.source.members, ...pair.members] as [EtcdMember, EtcdMember];
  await expectRefusal('no virtual members', ...PROMOTE, `--standby-peers=${source.peerUrl}`);
  await expectRefusal('has no data', ...PROMOTE, `--standby-peers=${standby.peerUrl}`);
  const report = await succeed('release', `--source-peers=${source.peerUrl}`);
  expect(report).toMatchObject({ changed: false, virtual_members: [] });
  expect(await put(pair, 'first', source)).toBe(2);
  expect((await extraMembers(standby)).virtual).toBe(2);
});

nightlyTest('variant')(
  'without the password, the report names the grace as having no effect',
  async () => {
    await using pair = await startSwitchable({ programs, size: 1 });
    await pair.syncer.kill();
    const peers = `--standby-peers=${pair.members[0]?.peerUrl}`;
    const login = ['--source-user=root', `--source-password-file=${pair.syncer.dataDir}/lost`];
    const report = await succeed(...PROMOTE, peers, ...login, FEW_REVISIONS, '--lease-grace=600');
    expect(report.options).toEqual([FEW_REVISIONS]);
    const warnings = report.warnings.map(({ text }: { text: string }) => text);
    expect(warnings.filter((text: string) => text.includes('--lease-grace'))).toEqual([
      expect.stringMatching(/has no effect \(.*ENOENT.*--dest-password-file$/),
    ]);
  },
);

nightlyTest('variant')("the source's NOSPACE alarm is cleared", async () => {
  await using pair = await startSwitchable({ programs });
  await fetch(`${pair.source.endpoints[0]}/v3/maintenance/alarm`, {
    method: 'POST',
    body: JSON.stringify({ action: 'ACTIVATE', memberID: '77', alarm: 'NOSPACE' }),
  });
  await expect.poll(() => pair.ctl(['alarm', 'list'])).toContain('NOSPACE');
  await pair.syncer.kill();
  const peers = `--standby-peers=${pair.members[0]?.peerUrl}`;
  const { warnings } = await succeed(...PROMOTE, FEW_REVISIONS, peers);
  expect(warnings).toContainEqual({ text: expect.stringContaining('ran out of space') });
  expect(await put(pair, 'new', pair.members[0])).toBeGreaterThan(1_000);
});

test.each(firstRelease(['3.5', '3.6', '3.7']))(
  'with TLS and auth on %s, a source is released, and its standby is promoted and fails back',
  async version => {
    using certs = new CertificateFolder();
    const authority = await Authority.create('the authority');
    const ca = certs.write('ca.crt', authority.pem);
    const { cert, key } = await certs.issue(authority, 'server', { name: 'server' });
    const files = (prefix: string) => [
      `--${prefix}trusted-ca-file=${ca}`,
      `--${prefix}cert-file=${cert}`,
      `--${prefix}key-file=${key}`,
    ];
    const client = (prefix: string) => [
      `--${prefix}cacert=${ca}`,
      `--${prefix}cert=${cert}`,
      `--${prefix}key=${key}`,
      `--${prefix}user=root:secret`,
    ];
    await using pair = await ReplicaPair.start({
      programs: await binariesFor(version),
      tls: { client: files(''), peer: ['--peer-client-cert-auth', ...files('peer-')] },
      ctlFlags: client(''),
      syncerOptions: { scheme: 'https' },
      syncerArgs: [...client('source-'), ...files('peer-')],
    });
    const { syncer } = pair;
    const [source, standby] = [...pair.source.members, ...pair.members] as [EtcdMember, EtcdMember];
    await pair.source.etcdctl(['user', 'add', 'root:secret']);
    await pair.source.etcdctl(['auth', 'enable']);
    syncer.start();
    await beginSwitchover(pair);
    standby.signal('SIGSTOP');
    const countVirtual = async () =>
      (await pair.ctl(['member', 'list'], source)).match(/syncer-of/g);
    await expect.poll(countVirtual).toHaveLength(2);
    await syncer.kill();
    standby.signal('SIGCONT');

    const promote = [...PROMOTE, FEW_REVISIONS, ...files('standby-peer-'), ...client('dest-')];
    await expectRefusal('etcd-syncer release', ...promote, `--standby-peers=${source.peerUrl}`);
    const release = ['release', `--source-peers=${source.peerUrl}`, ...files('peer-')];
    expect(await succeed(...release, '--dry-run')).toMatchObject({
      changed: false,
      released: false,
    });
    const released = await succeed(...release, '--yes', `--standby-peers=${standby.peerUrl}`);
    expect(released).toMatchObject({ changed: true, released: true, warnings: [] });
    expect(await succeed(...release, '--yes')).toMatchObject({ changed: false });
    await put(pair, 'after-release', source);
    syncer.start();
    expect((await untilOutcome(pair)).step).toBe('rolled-back');
    await untilAllEqual(pair);

    const watching = new Etcd3({
      hosts: withServerName(standby.clientUrl),
      auth: { username: 'root', password: 'secret' },
      credentials: {
        rootCertificate: readFileSync(ca),
        certChain: readFileSync(cert),
        privateKey: readFileSync(key),
      },
    });
    using _closing = { [Symbol.dispose]: () => watching.close() };
    const errors: Error[] = [];
    (await watching.watch().key('lost').create()).on('error', error => errors.push(error));
    await syncer.kill();
    await put(pair, 'lost', source);
    const { warnings } = await succeed(...promote, `--standby-peers=${standby.peerUrl}`);
    expect(JSON.stringify(warnings)).not.toContain('could not');
    await expect.poll(() => errors.join()).toContain('canceled');
    expect(await failBack(pair, syncer)).toEqual(['lost']);
  },
);

nightlyTest('variant')(
  "after a switchover, the service's own options lead to the current standby",
  async () => {
    await using pair = await startSwitchable({ programs });
    const [primary, standby] = [pair.members[0], pair.source.members[0]];
    await switchOver(pair);
    const revision = await put(pair, 'last', primary);
    await pair.ctl(['get', 'last'], standby);
    await Promise.all([pair.syncer.kill(), primary?.stop('SIGKILL')]);
    const flags = ['--accept-loss', '--standby-only', FEW_REVISIONS];
    const report = await succeed('promote', ...flags, `--data-dir=${pair.syncer.dataDir}`);
    expect(report).toMatchObject({
      revision,
      destination: standby?.peerUrl,
      warnings: expect.not.arrayContaining([{ text: expect.stringContaining('watches') }]),
    });
    expect(await put(pair, 'next', standby)).toBeGreaterThan(revision + 1_000);
  },
);
