// @module-tag ci
// @module-tag data-safety

import { describe, expect, test, vi } from 'vitest';
import type { EtcdCluster } from '../kit/cluster.ts';
import { HaPair, isActive, isWarm } from '../kit/ha-pair.ts';
import { lift } from '../kit/lift.ts';
import { MAIN } from '../kit/main-file.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { PromotePair } from '../kit/promote-pair.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { runCommand } from '../kit/run-command.ts';
import { checkPair, endpointsOf } from '../mirror/check/run-check.ts';
import { both, waitForValue } from './bad-input-helpers.ts';

/** A revision that no source ever reaches. */
const HIGH = 1e12;

vi.setConfig({ testTimeout: 300_000 });

/** Alternates between three members and one. */
const cases = (await releasesForLongSuites(1)).map((release, i) => ({
  release,
  version: release.version,
  size: i % 2 === 0 ? 3 : 1,
}));

async function put(cluster: EtcdCluster, key: string, times: number): Promise<void> {
  for (let i = 0; i < times; i += 1) await cluster.etcdctl(['put', key, `value ${i}`]);
}

async function revisionOf(cluster: EtcdCluster, key: string): Promise<number> {
  const fields = await cluster.etcdctl(['get', key, '-w', 'fields']);
  return Number(/"ModRevision" : (\d+)/.exec(fields)?.[1]);
}

/** Whether a compare-and-swap on this mod revision succeeds. */
async function mayChange(cluster: EtcdCluster, key: string, revision: number): Promise<boolean> {
  const compare = `mod("${key}") = "${revision}"\n\n\n\n`;
  return (await cluster.etcdctl(['txn'], compare)).includes('SUCCESS');
}

describe.each(cases)('a standby of $version with $size members', ({ release, size }) => {
  test('is lifted by the printed commands; replication resumes, and old revisions are rejected', async () => {
    await using promotion = await PromotePair.start({
      source: release,
      destination: release,
      destinationSize: size,
    });
    const { pair } = promotion;
    const { source, destination, syncer } = pair;
    await put(source, 'kept', 10);
    await put(source, 'written', 10);
    syncer.start();
    await syncer.caughtUp(90_000);
    expect(syncer.output).toMatch(/"level":"warn".*"code":"DEST_REVISION_LOW"/);
    await source.etcdctl(['lease', 'grant', '100']);
    const [lease = ''] = (await source.etcdctl(['lease', 'list'])).split('\n').slice(1);
    await source.etcdctl(['put', 'leased', 'value', `--lease=${lease}`]);
    expect(await pair.settledDifferences()).toEqual([]);
    expect((await syncer.status()).destination.revision_state).toBe('low');
    const [kept, written] = [
      await revisionOf(destination, 'kept'),
      await revisionOf(destination, 'written'),
    ];
    expect(await mayChange(destination, 'written', written)).toBe(true);
    await syncer.kill('SIGTERM');
    await put(source, 'written', 1);

    await lift(destination, endpointsOf(pair));
    syncer.output = '';
    syncer.start();
    await syncer.caughtUp(90_000);
    expect(await pair.settledDifferences()).toEqual([]);
    expect((await checkPair(pair)).report).toMatchObject({ result: 'equal', differences: 0 });
    expect((await syncer.status()).destination.revision_state).toBe('high');
    const again = await runCommand(process.execPath, [MAIN, 'lift', ...endpointsOf(pair)]);
    expect(again).toMatch(/^Nothing to do: .* is far above the primary's/);
    expect(syncer.output).not.toContain('DEST_REVISION_LOW');
    // The standby was not seeded again, so a key that was not rewritten keeps its old revision.
    expect(await revisionOf(destination, 'kept')).toBe(kept);
    expect(await revisionOf(destination, 'written')).toBeGreaterThan(HIGH);
    expect(await mayChange(destination, 'written', written)).toBe(false);
    await expect(destination.etcdctl(['watch', 'kept', `--rev=${kept}`])).rejects.toThrow(
      'required revision has been compacted',
    );
    // The promotion rewrites the remaining keys.
    const { code } = await promotion.promote(['--bump-revision', '--leases-in-background']);
    expect(code).toBe(0);
    expect(await mayChange(destination, 'kept', kept)).toBe(false);
    expect(await revisionOf(destination, 'kept')).toBeGreaterThan(HIGH);
  });
});

nightlyTest('variant')(
  'with auth and --ha, both instances continue with the lifted cluster',
  async () => {
    const login = ['--dest-user=root:root-password', '--auth=skip'];
    await using haPair = await HaPair.start({ ...both, syncerArgs: login });
    const { source, destination } = haPair;
    for (const args of [
      ['user', 'add', 'root:root-password'],
      ['user', 'grant-role', 'root', 'root'],
      ['auth', 'enable'],
    ]) {
      await destination.etcdctl(args);
    }
    destination.ctlFlags = ['--user=root:root-password'];
    const active = await haPair.startActive();
    haPair.at(1).start();
    await haPair.at(1).until(isWarm, 90_000);
    await source.etcdctl(['put', 'key', 'before']);
    await waitForValue(destination, 'key', 'before');
    // Simulate a lost host: the election key stays, and is restored with the other data.
    for (const syncer of haPair.syncers) await syncer.kill('SIGKILL');
    const endpointFlags = [
      `--source-endpoints=${source.endpoints.join()}`,
      `--dest-endpoints=${destination.endpoints.join()}`,
    ];
    await lift(destination, [...endpointFlags, ...login], 'root-password');
    // The instance that had no learner becomes active first, and has to find the other one's learner.
    haPair.at(1).start();
    await haPair.at(1).until(isActive, 90_000);
    active.start();
    await active.until(isWarm, 90_000);
    await source.etcdctl(['put', 'key', 'after']);
    await waitForValue(destination, 'key', 'after');
    expect(await revisionOf(destination, 'key')).toBeGreaterThan(HIGH);
    expect(await haPair.learners()).toHaveLength(1);
  },
);
