// @module-tag ci
// @module-tag data-safety

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { EtcdCluster } from '../kit/cluster.ts';
import { GrpcProxy } from '../kit/grpc-proxy.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { Program } from '../kit/program.ts';
import { both, expectNoSecrets, expectStop, release, waitForValue } from './bad-input-helpers.ts';

const PASSWORD = 'a-password-of-root';
const WRONG = 'another-password';

describe('a destination with auth', () => {
  test('stops with DEST_UNAUTHORISED for a wrong password, accepts the right one, and shows neither', async () => {
    await using pair = await Pair.start({
      ...both,
      syncerOptions: { env: { ETCD_SYNCER_DEST_PASSWORD: WRONG } },
    });
    await enableAuth(pair.destination);
    pair.syncer.start(['--dest-user=root']);
    await expectStop(pair.syncer, 'DEST_UNAUTHORISED');
    pair.syncer.output = '';
    pair.syncer.start([`--dest-user=root:${PASSWORD}`, '--log-level=trace']);
    await pair.source.etcdctl(['put', 'secret-key', 'the-secret-value']);
    await waitForValue(pair.destination, 'secret-key', 'the-secret-value');
    await expectNoSecrets(pair.syncer, [PASSWORD, WRONG, 'the-secret-value']);
  });

  nightlyTest('variant')(
    'stops with DEST_PERMISSION for a user without permissions, and writes nothing',
    async () => {
      await using pair = await Pair.start({
        ...both,
        syncerOptions: { env: { ETCD_SYNCER_DEST_PASSWORD: WRONG } },
      });
      await pair.destination.etcdctl(['user', 'add', `weak:${WRONG}`]);
      await enableAuth(pair.destination);
      pair.syncer.start(['--dest-user=weak']);
      await expectStop(pair.syncer, 'DEST_PERMISSION');
      expect(await pair.destination.etcdctl(['get', '', '--prefix'])).toBe('');
      await expectNoSecrets(pair.syncer, [WRONG]);
    },
  );

  nightlyTest('variant')(
    'stops with DEST_UNAUTHORISED when auth is enabled during replication, and resumes with a user',
    async () => {
      await using pair = await Pair.start({
        ...both,
        syncerOptions: { env: { ETCD_SYNCER_DEST_PASSWORD: PASSWORD } },
      });
      pair.syncer.start();
      await pair.syncer.caughtUp();
      await enableAuth(pair.destination);
      await pair.source.etcdctl(['put', 'late', 'value']);
      await expectStop(pair.syncer, 'DEST_UNAUTHORISED');
      pair.syncer.start(['--dest-user=root']);
      await waitForValue(pair.destination, 'late', 'value');
    },
  );
});

describe('a destination with low limits', () => {
  test('stops with DEST_LIMITS and suggests --max-request-bytes, which fixes it', async () => {
    await using pair = await Pair.start({
      ...both,
      destinationFlags: ['--max-request-bytes=65536'],
    });
    const value = 'x'.repeat(20 * 1024);
    for (let i = 0; i < 20; i += 1) await pair.source.etcdctl(['put', `k${i}`], value);
    pair.syncer.start();
    await expectStop(pair.syncer, 'DEST_LIMITS');
    expect(pair.syncer.output).toContain('lower --max-request-bytes');
    pair.syncer.start(['--max-request-bytes=64KiB']);
    expect(await pair.settledDifferences()).toEqual([]);
  });
});

test('every command stops with SAME_CLUSTER before writing if the destination is the source', async () => {
  await using pair = await Pair.start(both);
  const { source, syncer } = pair;
  await source.etcdctl(['put', 'a', '1']);
  const folder = mkdtempSync(join(tmpdir(), 'etcd-syncer-same-'));
  const snapshot = join(folder, 'backup.db');
  await source.etcdctl(['snapshot', 'save', snapshot]);
  const everything = (): Promise<string> => source.etcdctl(['get', '', '--prefix', '-w', 'json']);
  const before = await everything();
  const endpoints = ['source', 'dest'].map(side => `--${side}-endpoints=${source.endpoints[0]}`);
  try {
    syncer.start([...endpoints, '--on-nonempty=prune']);
    await expectStop(syncer, 'SAME_CLUSTER');
    // The proxy lists itself as the only member.
    await using proxy = await GrpcProxy.start({ programs: release, endpoints: source.endpoints });
    syncer.output = '';
    syncer.start([...endpoints, `--dest-endpoints=${proxy.url}`, '--dest-prefix=copy/']);
    await expectStop(syncer, 'SAME_CLUSTER');
    const seed = ['bootstrap', `--snapshot=${snapshot}`, `--data-dir=${join(folder, 'data')}`];
    const http = `--http-listen=${syncer.httpAddress}`;
    for (const command of [seed, [...seed, '--dry-run'], ['check']]) {
      const args = command[0] === 'check' ? [] : ['--on-nonempty=merge'];
      await using program = new Program([...command, ...args, ...endpoints, http]);
      expect(await program.exited()).toBe(3);
      expect(program.stderr).toContain('SAME_CLUSTER: ');
    }
    expect(await everything()).toBe(before);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});

async function enableAuth(cluster: EtcdCluster): Promise<void> {
  await cluster.etcdctl(['user', 'add', `root:${PASSWORD}`]);
  await cluster.etcdctl(['user', 'grant-role', 'root', 'root']);
  await cluster.etcdctl(['auth', 'enable']);
  cluster.ctlFlags = [`--user=root:${PASSWORD}`];
}
