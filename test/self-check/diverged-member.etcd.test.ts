// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { required } from '../../src/base/util/required.ts';
import type { Status } from '../../src/server/status/status.ts';
import { binariesFor } from '../kit/binaries.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { DISPUTED_KEY, loseWriteAt, loseWriteInCrash } from '../kit/diverge.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { Program } from '../kit/program.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import type { Syncer } from '../kit/syncer.ts';
import { PASSWORD } from './primary.ts';

/* One of the primary's three members lacks a write. The other two and the standby are right. */

const programs = await binariesFor('3.6.14');
const SHORT_LOG = ['--snapshot-count=2', '--snapshot-catchup-entries=1'];

interface Setup extends AsyncDisposable {
  readonly source: EtcdCluster;
  readonly syncer: Syncer;
  readonly standbyEndpoints: string;
  readonly valueAtStandby: (key: string) => Promise<string>;
}

async function start(
  mode: 'mirror' | 'replica',
  sourceFlags: readonly string[] = [],
): Promise<Setup> {
  const cluster = { sourceSize: 3, sourceFlags };
  const pair =
    mode === 'replica'
      ? await ReplicaPair.start({ programs, ...cluster })
      : await Pair.start({
          source: programs,
          destination: programs,
          ...cluster,
        });
  const ctl = (args: string[]) =>
    pair instanceof Pair ? pair.destination.etcdctl(args) : pair.ctl(args);
  const endpoints =
    pair instanceof Pair
      ? pair.destination.endpoints
      : pair.members.map(({ clientUrl }) => clientUrl);
  return {
    source: pair.source,
    syncer: pair.syncer,
    standbyEndpoints: endpoints.join(),
    valueAtStandby: async key => (await ctl(['get', key, '--print-value-only'])).trim(),
    [Symbol.asyncDispose]: () => pair[Symbol.asyncDispose](),
  };
}

const isDivided = ({ verdict }: Status) => verdict?.code === 'STANDBY_SOURCE_DIVIDED';

test('in mirror mode, the member behind the only address is blamed, and not the standby', async () => {
  await using setup = await start('mirror');
  const { source, syncer, standbyEndpoints, valueAtStandby } = setup;
  const [{ clientUrl = '', name = '' } = {}] = source.members;
  const address = `--source-endpoints=${clientUrl}`;
  await source.etcdctl(['put', 'first', '1']);
  syncer.start([address]);
  await syncer.caughtUp();
  await loseWriteAt(clientUrl);
  await expect.poll(() => valueAtStandby(DISPUTED_KEY)).toBe(DISPUTED_KEY);
  const flags = [`--data-dir=${syncer.dataDir}`, `--dest-endpoints=${standbyEndpoints}`];
  await using check = new Program(['check', address, ...flags]);
  expect(await check.exited(), check.stdout + check.stderr).toBe(0);
  expect(check.stderr).toContain('STANDBY_SOURCE_DIVIDED');
  const reached = await syncer.until(isDivided);
  expect(reached.verdict?.text).toContain(name);
  expect(await valueAtStandby(DISPUTED_KEY)).toBe(DISPUTED_KEY);
  expect(syncer.output).not.toContain('STANDBY_DIFFERS');
});

test('a mirror pair does not take its snapshot from a leader that lacks a write', async () => {
  await using setup = await start('mirror', SHORT_LOG);
  const { source, syncer, valueAtStandby } = setup;
  const { clientUrl } = await source.leader();
  await loseWriteAt(clientUrl);
  for (let i = 0; i < 10; i += 1) await source.etcdctl(['put', 'later', String(i)]);
  syncer.start([`--source-endpoints=${clientUrl}`]);
  await syncer.caughtUp();
  await expect.poll(() => valueAtStandby('later')).toBe('9');
  expect(await valueAtStandby(DISPUTED_KEY)).toBe(DISPUTED_KEY);
  expect(syncer.output).toContain('STANDBY_SOURCE_DIVIDED');
  expect(syncer.output).not.toContain('STANDBY_DIFFERS');
});

nightlyTest('variant')(
  'a replica that matches only the member behind its address differs',
  async () => {
    await using setup = await start('replica');
    const { source, syncer } = setup;
    const [url = ''] = source.endpoints;
    await source.etcdctl(['put', 'first', '1']);
    syncer.start([`--source-endpoints=${url}`]);
    await syncer.caughtUp();
    await loseWriteAt(url);
    await syncer.until(({ verdict }) => verdict?.code === 'STANDBY_DIFFERS');
    expect(syncer.output).not.toContain('STANDBY_SOURCE_DIVIDED');
  },
);

nightlyTest('variant')(
  'with TLS and a login, the advertised members outvote the one that is listed',
  async () => {
    using certs = new CertificateFolder();
    const authority = await Authority.create('the authority');
    const ca = certs.write('ca.crt', authority.pem);
    const { cert, key } = await certs.issue(authority, 'server', { name: 'server' });
    await using pair = await Pair.start({
      source: programs,
      destination: programs,
      sourceSize: 3,
      sourceFlags: ['--bcrypt-cost=4'],
      sourceTls: { client: [`--cert-file=${cert}`, `--key-file=${key}`] },
      ctlFlags: [`--cacert=${ca}`],
      syncerArgs: [`--source-cacert=${ca}`, '--source-user=root', '--auth=skip'],
      syncerOptions: { env: { ETCD_SYNCER_SOURCE_PASSWORD: PASSWORD } },
    });
    const { source, destination, syncer } = pair;
    const first = required(source.members[0], 'a member');
    for (const command of [`user add root:${PASSWORD}`, 'user grant-role root root', 'auth enable'])
      await source.etcdctl(command.split(' '));
    source.ctlFlags = [...source.ctlFlags, `--user=root:${PASSWORD}`];
    destination.ctlFlags = [];
    syncer.start([`--source-endpoints=${first.clientUrl}`]);
    await syncer.caughtUp();
    await loseWriteInCrash(source, first);
    await syncer.until(status => isDivided(status) && status.self_check?.doubt === undefined);
    expect(await destination.etcdctl(['get', DISPUTED_KEY])).not.toBe('');
    expect((await syncer.status()).self_check?.repairs).toBe(0);
  },
);
