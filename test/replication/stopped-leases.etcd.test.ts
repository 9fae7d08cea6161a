// @module-tag nightly

import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { HaPair, isWarm } from '../kit/ha-pair.ts';
import { expectRenewalAfter } from '../kit/lease-renewal.ts';
import { Program } from '../kit/program.ts';
import { until } from '../kit/until.ts';

const programs = await binariesFor('3.6');
const FLOOR = 20;

/** Puts the key `leased`, and returns the ID of its lease. */
async function putLeased(source: EtcdCluster, ttl: number): Promise<string> {
  const [, lease = ''] = (await source.etcdctl(['lease', 'grant', String(ttl)])).split(' ');
  await source.etcdctl(['put', 'leased', 'x', `--lease=${lease}`]);
  return lease;
}

/** Sets the source up again with its cluster ID and without its data. */
async function wipe(source: EtcdCluster): Promise<void> {
  for (const member of source.members) {
    await member.stop('SIGKILL');
    rmSync(member.dataDir, { recursive: true });
    member.start();
  }
  await source.ready();
}

test.concurrent.each(['raft', 'watch'])(
  '--source=%s: each exit for a diverged source renews the leases first',
  async kind => {
    const clusters = { source: programs, destination: programs };
    await using setup = await HaPair.start({
      ...clusters,
      count: 1,
      syncerArgs: [`--source=${kind}`],
    });
    const { source, destination } = setup;
    const syncer = setup.at(0);
    const withoutHa = ['--ha=false'];
    const lease = await putLeased(source, 600);
    const remaining = async (): Promise<number> =>
      Number(
        /remaining\((\d+)s/.exec(await destination.etcdctl(['lease', 'timetolive', lease]))?.[1],
      );
    syncer.start(withoutHa);
    await syncer.caughtUp();
    await syncer.kill('SIGTERM');
    await wipe(source);
    // The first start finds the divergence, and the second is refused by its record.
    for (let start = 0; start < 2; start += 1) {
      await until(async () => (await remaining()) < 596, 'the lease to age');
      const before = await remaining();
      syncer.output = '';
      syncer.start(withoutHa);
      expect(await syncer.exited()).toBe(3);
      expect(await remaining()).toBeGreaterThan(before);
      expect(syncer.output).toContain('\nSOURCE_HISTORY_DIVERGED: ');
      expect(syncer.output).toContain('leased keys will start to expire in 600 s');
    }
  },
);

test.concurrent.each(['raft', 'watch'])(
  '--source=%s: a halted instance keeps the leases alive until it is promoted',
  async kind => {
    const syncerArgs = [`--source=${kind}`, `--lease-ttl-floor=${FLOOR}`];
    await using setup = await HaPair.start({
      source: programs,
      destination: programs,
      syncerArgs,
    });
    const { source, destination } = setup;
    const [first, second] = [await setup.startActive(0), setup.at(1)];
    second.start();
    await second.until(isWarm);
    for (let i = 0; i < 3; i += 1) await source.etcdctl(['put', 'key', 'x']);
    await putLeased(source, FLOOR);
    const hasKey = async () => (await destination.etcdctl(['get', 'leased'])) !== '';
    await until(hasKey, 'the key to arrive');
    const { confirmed } = (await first.status()).positions;
    await second.until(({ ha }) => (ha?.standby?.confirmed ?? 0) >= confirmed);
    await wipe(source);
    // A raft source detects the divergence when it adds a new learner. That instance exits, and the
    // other one is halted.
    await first.kill('SIGTERM');
    first.start();
    let halted = first;
    await until(async () => {
      halted = halted === first ? second : first;
      return (await halted.status()).ha?.halted !== undefined;
    }, 'an instance to be halted');
    await (halted === first ? second : first).kill('SIGTERM');
    await sleep((FLOOR + 2) * 1_000);
    expect(await hasKey()).toBe(true);
    await using promote = new Program([
      'promote',
      '--accept-loss',
      `--http-listen=${halted.httpAddress}`,
      `--http-token-file=${setup.tokenFile}`,
    ]);
    expect(await promote.exited(), promote.stdout + promote.stderr).toBe(0);
    await until(async () => !(await hasKey()), 'the lease to expire');
  },
);

test.concurrent.each([
  ['raft', false],
  ['raft', true],
  ['watch', true],
])('--source=%s --ha=%s: a restart without the source renews the leases', async (kind, ha) => {
  const syncerArgs = [`--source=${kind}`, `--ha=${ha}`];
  await using setup = await HaPair.start({
    source: programs,
    destination: programs,
    count: 1,
    syncerArgs,
  });
  const { source, destination } = setup;
  const lease = await putLeased(source, 600);
  const syncer = await setup.startActive();
  await source.members[0]?.stop('SIGKILL');
  await syncer.kill('SIGTERM');
  await expectRenewalAfter(() => syncer.start(), destination, lease);
});
