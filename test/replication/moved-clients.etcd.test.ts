// @module-tag ci
// @module-tag data-safety

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { availableReleases } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { startRestoredStandby } from '../kit/new-standby.ts';
import { watchFromOldRevision } from '../kit/old-watch.ts';
import { Program } from '../kit/program.ts';
import { reportOf } from '../kit/promote-pair.ts';
import { Syncer } from '../kit/syncer.ts';

const releases = await availableReleases();
const release = releases.find(({ line }) => line === '3.5') ?? releases.at(-1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');
const programs = release;

/**
 * More versions than the destination has revisions, so the key's revision there equals that of an
 * older version at the source.
 */
const VERSIONS = 150;
const LEASE_TTL = '60';
const LOSS = ['--accept-loss'];

/** All tests share one source, since a promotion does not change it. */
let source: EtcdCluster;
let client: Etcd3;
/** Source revisions at which the object had an older value. */
const old: number[] = [];

beforeAll(async () => {
  source = await EtcdCluster.start({ programs });
  client = new Etcd3({ hosts: source.endpoints });
  for (let i = 0; i <= VERSIONS; i += 1) {
    const { header } = await client.put('object').value(`version ${i}`);
    if (i < VERSIONS) old.push(Number(header.revision));
  }
});
afterAll(async () => {
  client?.close();
  await source?.[Symbol.asyncDispose]();
});

/** The ways to create a standby. Each returns the cluster, and may prepare the data directory. */
const ways: Readonly<Record<string, (dataDir: string) => Promise<EtcdCluster>>> = {
  'a standby seeded from a file': async dataDir => {
    const cluster = await EtcdCluster.start({ programs });
    const file = `${dataDir}.db`;
    await source.etcdctl(['snapshot', 'save', file]);
    const flags = [`--snapshot=${file}`, `--data-dir=${dataDir}`, ...endpoints(cluster)];
    await using program = new Program(['bootstrap', ...flags]);
    expect(await program.exited(), program.stderr).toBe(0);
    rmSync(file);
    return cluster;
  },
  'a standby restored at a high revision': async dataDir => {
    const file = `${dataDir}.db`;
    await source.etcdctl(['snapshot', 'save', file]);
    const from = `--source-endpoints=${source.endpoints.join()}`;
    const args = [`--snapshot=${file}`, `--data-dir=${dataDir}`, from];
    const { standby } = await startRestoredStandby({ programs }, args);
    rmSync(file);
    return standby;
  },
};

function endpoints(destination: EtcdCluster): string[] {
  return [
    `--source-endpoints=${source.endpoints.join()}`,
    `--dest-endpoints=${destination.endpoints.join()}`,
  ];
}

const cases = Object.keys(ways).map((way, i) => {
  const isPlanned = i % 2 === 1;
  return { way, isPlanned, promotion: isPlanned ? 'planned promotion' : 'failover' };
});

test.each(cases)(
  'after a $promotion, $way rejects compares and watches at revisions of the source',
  async ({ way, isPlanned }) => {
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-moved-'));
    onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
    const dataDir = join(dir, 'data');
    await using destination = await (ways[way] as (typeof ways)[string])(dataDir);
    const token = join(dir, 'token');
    writeFileSync(token, '0123456789abcdef0123', { mode: 0o600 });
    const flags = [...endpoints(destination), `--http-token-file=${token}`];
    const runFlags = ['--join', '--on-nonempty=merge'];
    await using syncer = await Syncer.create([...flags, ...runFlags], { dataDir });
    syncer.start();
    await syncer.caughtUp();
    const { ID } = await client.leaseClient.leaseGrant({ TTL: LEASE_TTL });
    await client.put('session').value('v').lease(ID);
    const { header } = await client.put('object').value('the latest');
    await syncer.caughtUp();
    if (!isPlanned) await source.members[0]?.stop('SIGKILL');

    const promoteFlags = [`--http-url=${syncer.httpAddress}`, '--leases-in-background', '--json'];
    await using program = new Program([
      'promote',
      ...flags,
      ...promoteFlags,
      ...(isPlanned ? [] : LOSS),
    ]);
    const status = reportOf(program, await program.exited());
    expect(status, program.stdout).toMatchObject({ complete: isPlanned, hindrances: [] });
    expect(program.stderr).toContain('Switch clients to the new primary now');
    // The promotion skips the revisions that the source issued last and never sent.
    const minRevision = Number(status.highest_revision) + (isPlanned ? 0 : 1_000);
    expect(status.destination_revision).toBeGreaterThan(minRevision);
    const moved = new Etcd3({ hosts: destination.endpoints });
    try {
      await expectOldRevisionsRejected(moved, Number(header.revision));
      const lease = await moved.leaseClient.leaseTimeToLive({ ID, keys: true });
      expect([lease.grantedTTL, lease.keys.map(String)]).toEqual([LEASE_TTL, ['session']]);
    } finally {
      moved.close();
    }
    old.push(Number(header.revision));
    await syncer.kill();
    if (!isPlanned) await restartSource(status.seat);
  },
  180_000,
);

/**
 * Asserts that compare-and-swaps and watches based on the source's old revisions do not succeed.
 */
async function expectOldRevisionsRejected(moved: Etcd3, latest: number): Promise<void> {
  const swaps = old.map(revision =>
    moved
      .if('object', 'Mod', '==', revision)
      .then(moved.put('object').value(`changed from revision ${revision}`))
      .commit(),
  );
  expect((await Promise.all(swaps)).filter(({ succeeded }) => succeeded)).toEqual([]);
  expect(await moved.get('object').string()).toBe('the latest');
  for (const revision of [old[0] ?? 0, latest]) {
    expect(await watchFromOldRevision(moved, revision), `a watch from ${revision}`).toBe('');
  }
}

/** Restarts the source, and removes the learner that the promotion could not remove. */
async function restartSource(learnerAdvice = ''): Promise<void> {
  source.members[0]?.start();
  await source.ready();
  const [, id = ''] = /member remove ([0-9a-f]+)/.exec(learnerAdvice) ?? [];
  await source.etcdctl(['member', 'remove', id]);
}
