// @module-tag nightly
// @module-tag other-release

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import { until } from '../kit/until.ts';

const [old, ...next] = await Promise.all(['3.5', '3.6', '3.7'].map(minor => binariesFor(minor)));

test('both sides are upgraded one minor version at a time, the standby first', async () => {
  if (old === undefined) throw new Error('no etcd 3.5');
  // A 3.7 member crashes if its log has 3.5 requests after its last snapshot.
  const flags = ['--snapshot-count=10'];
  const options = { size: 3, sourceFlags: flags, standbyFlags: flags };
  await using pair = await ReplicaPair.start({ programs: old, ...options });
  await pair.source.etcdctl(['put', 'a', '1']);
  pair.syncer.start();
  await pair.syncer.caughtUp();
  await pair.untilEqual();
  for (const { version, etcd } of next) {
    for (let i = 0; i < 20; i += 1) await pair.source.etcdctl(['put', 'a', String(i)]);
    await pair.untilEqual();
    for (const member of pair.members) {
      await member.stop();
      member.setProgram(etcd);
      member.start();
      await until(
        async () => (await pair.ctl(['get', 'a'], member)) !== '',
        'the member to restart',
      );
    }
    const cluster = version.replace(/\d+$/, '0');
    await until(async () => {
      const response = await fetch(`${pair.members[0]?.clientUrl}/version`);
      return ((await response.json()) as { etcdcluster: string }).etcdcluster === cluster;
    }, `the cluster version ${cluster}`);
    const [member] = pair.source.members;
    await member?.stop();
    member?.setProgram(etcd);
    member?.start();
    await until(async () => (await pair.source.etcdctl(['put', 'a', version])) === 'OK\n', 'it');
    await pair.untilEqual();
  }
  expect(pair.syncer.isRunning).toBe(true);
  expect(await pair.ctl(['get', 'a', '--print-value-only'])).toBe(`${next.at(-1)?.version}\n`);
});

test('a downgrade of the standby is rejected, and reseeding rolls its upgrade back', async () => {
  const [newer] = next;
  if (old === undefined || newer === undefined) throw new Error('no etcd 3.5 or 3.6');
  await using pair = await ReplicaPair.start({ programs: old, standbyPrograms: newer });
  const { syncer, members, source } = pair;
  await source.etcdctl(['put', 'a', '1']);
  syncer.start();
  await syncer.caughtUp();
  const response = await fetch(`${members[0]?.clientUrl}/v3/maintenance/downgrade`, {
    method: 'POST',
    body: JSON.stringify({ action: 'ENABLE', version: '3.5' }),
  });
  expect(await response.text()).toContain('permission');
  expect((await syncer.status()).last_errors.map(({ code }) => code)).toContain(
    'STANDBY_DOWNGRADE',
  );

  await syncer.kill('SIGTERM');
  rmSync(join(syncer.dataDir, 'standby.json'));
  for (const member of members) {
    await pair.loseDisk(member);
    member.setProgram(old.etcd);
    member.start();
  }
  syncer.start();
  await syncer.caughtUp();
  await pair.untilEqual();
});
