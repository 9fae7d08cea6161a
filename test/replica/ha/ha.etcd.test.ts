// @module-tag ci

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { Authority, CertificateFolder } from '../../kit/certs.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { until } from '../../kit/until.ts';
import { HaInstances } from '../kit/ha-instances.ts';

const programs = await binariesFor('3.5');

async function untilWritable({ pair }: HaInstances, value: string): Promise<void> {
  const put = ['put', 'a', value, '--command-timeout=2s'];
  await until(async () => (await pair.ctl(put)) === 'OK\n', 'a write at the standby');
}

async function expectPromoted(ha: HaInstances): Promise<void> {
  const { pair } = ha;
  await untilWritable(ha, 'promoted');
  const count = async (): Promise<number> =>
    (await pair.ctl(['member', 'list'])).trim().split('\n').length;
  await until(async () => (await count()) === pair.members.length, 'only real members');
}

async function learnerCount({ pair }: HaInstances): Promise<number> {
  return (await pair.source.etcdctl(['member', 'list'])).split(', true').length - 1;
}

nightlyTest('variant')(
  'instances take over from each other without a snapshot, and both see the promotion',
  async () => {
    await using ha = await HaInstances.create({ programs, size: 3 });
    const { pair } = ha;
    let { active, passive } = await ha.settle();
    await pair.untilEqual();
    const seeded = ha.snapshotsSent;

    expect(await passive.status()).toMatchObject({ phase: 'passive', ha: { role: 'passive' } });
    expect(await passive.code('/readyz')).toBe(200);
    expect(await passive.get('/metrics')).toContain('etcd_syncer_passive_warm 1');

    for (const value of ['1', '2']) {
      // This request goes through the log as an injected entry, which only the record describes.
      await pair.ctl(['alarm', 'list']);
      await active.kill();
      await untilWritable(ha, value);
      expect(await pair.source.etcdctl(['get', 'a'])).toBe(`a\n${value}\n`);
      const successor = passive;
      ({ active, passive } = await ha.settle());
      expect(active).toBe(successor);
    }

    // A frozen instance is replaced, and follows its successor once it runs again.
    active.signal('SIGSTOP');
    await passive.until(({ phase }) => phase === 'replicating');
    active.signal('SIGCONT');
    await active.until(status => status.ha?.role === 'passive');
    ({ active, passive } = await ha.settle());
    await untilWritable(ha, '3');
    await pair.untilEqual();
    expect(ha.snapshotsSent).toBe(seeded);
    expect(await learnerCount(ha)).toBe(1);
    // The standby lists the last instance's learner.
    const [, learner] =
      /^(\w+),.*, true$/m.exec(await pair.source.etcdctl(['member', 'list'])) ?? [];
    const mark = `${BigInt(`0x${learner}`)},`;
    await until(async () => (await pair.ctl(['member', 'list'])).includes(mark), 'the mark');

    expect(await ha.run(passive, ['promote'])).toMatchObject({ code: 0 });
    await expectPromoted(ha);
    await passive.until(({ phase }) => phase === 'promoted');
    expect(existsSync(join(passive.dataDir, 'standby-promoted'))).toBe(true);
  },
);

nightlyTest('variant')(
  'the surviving instance fails over when the source dies together with the active one',
  async () => {
    await using ha = await HaInstances.create({ programs });
    const { active, passive } = await ha.settle();
    await untilWritable(ha, '1');
    await Promise.all([active.kill(), ha.pair.source.members[0]?.stop('SIGKILL')]);
    await passive.until(status => status.ha?.role === 'candidate');
    expect((await passive.status()).ha?.takeovers).toBe(0);

    expect(await ha.run(passive, ['promote', '--accept-loss'])).toMatchObject({ code: 0 });
    expect(await ha.pair.ctl(['get', 'a'])).toBe('a\n1\n');
    expect((await ha.pair.hashOf(ha.pair.members[0]?.clientUrl ?? '')).revision).toBeGreaterThan(
      1_000,
    );
    await expectPromoted(ha);
  },
);

test('instances find and follow each other with TLS on the peer and HTTP ports', async () => {
  using certs = new CertificateFolder();
  const authority = await Authority.create('the authority');
  const ca = certs.write('ca.crt', authority.pem);
  const { cert, key } = await certs.issue(authority, 'server', { name: 'server' });
  const peer = [
    `--peer-trusted-ca-file=${ca}`,
    `--peer-cert-file=${cert}`,
    `--peer-key-file=${key}`,
  ];
  const http = [
    `--http-server-ca-file=${ca}`,
    `--http-cert-file=${cert}`,
    `--http-key-file=${key}`,
  ];
  await using ha = await HaInstances.create({
    programs,
    tls: { peer: ['--peer-client-cert-auth', ...peer] },
    syncerOptions: { scheme: 'https' },
    syncerArgs: [...peer, ...http],
  });
  const [first, second] = ha.instances;
  ha.start(first);
  await untilWritable(ha, '1');
  ha.start(second);
  await until(() => second.output.includes('following the active instance'), 'the feed');
  await untilWritable(ha, '2');
  await first.kill();
  await untilWritable(ha, '3');
  await ha.pair.untilEqual();
  expect(ha.snapshotsSent).toBe(1);
});
