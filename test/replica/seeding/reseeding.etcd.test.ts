// @module-tag ci
// @module-tag data-safety

import { cpSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import { Saves } from '../../../src/storage/saves/saves.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { ReplicaPair, type ReplicaPairOptions } from '../../kit/replica-pair.ts';
import { until } from '../../kit/until.ts';

const programs = await binariesFor('3.6');
/** The leader keeps so few entries that a short outage ends in a snapshot. */
const SHORT_LOG = ['--snapshot-count=10', '--snapshot-catchup-entries=5'];

async function startPair(options: Omit<ReplicaPairOptions, 'programs'> = {}) {
  const pair = await ReplicaPair.start({ programs, sourceFlags: SHORT_LOG, ...options });
  await pair.source.etcdctl(['put', 'old', '1']);
  return pair;
}

async function learnerOf({ source }: ReplicaPair): Promise<string> {
  return /^(\w+),.*, true$/m.exec(await source.etcdctl(['member', 'list']))?.[1] ?? '';
}

/** Waits until the standby has a new write, and lists the present learner. */
async function expectReplication(pair: ReplicaPair, key: string): Promise<void> {
  await pair.syncer.caughtUp();
  await pair.source.etcdctl(['put', key, 'value-of-the-standby']);
  await pair.untilEqual();
  const digits = BigInt(`0x${await learnerOf(pair)}`).toString();
  await until(async () => (await pair.ctl(['member', 'list'])).includes(`${digits},`), 'the mark');
}

async function outrunLog({ source }: ReplicaPair): Promise<void> {
  for (let i = 0; i < 30; i += 1) await source.etcdctl(['put', 'newest', String(i)]);
  const { header } = JSON.parse(await source.etcdctl(['get', 'old', '-w', 'json']));
  await source.etcdctl(['compact', '--physical', String(header.revision)]);
}

async function summariesOf({ syncer }: ReplicaPair) {
  return (await new Saves(new DataDir(syncer.dataDir)).list()).map(({ summary }) => summary);
}

/** Starts the primary with --force-new-cluster from a disk that lacks the key `newest`. */
async function forceFromOlderDisk(pair: ReplicaPair): Promise<void> {
  const { source, syncer } = pair;
  const [member = expect.unreachable()] = source.members;
  await expectReplication(pair, 'first');
  await member.stop();
  cpSync(member.dataDir, `${member.dataDir}.old`, { recursive: true });
  member.start();
  await source.ready();
  await expectReplication(pair, 'newest');
  await syncer.kill();
  await member.stop();
  rmSync(member.dataDir, { recursive: true });
  cpSync(`${member.dataDir}.old`, member.dataDir, { recursive: true });
  member.start(['--force-new-cluster']);
  await source.ready();
}

/** Returns the service's flags for the login. */
async function enableAuth(pair: ReplicaPair): Promise<string[]> {
  const client = new Etcd3({ hosts: [...pair.source.endpoints] });
  await client.role('root').create();
  await (await client.user('root').create('secret')).addRole('root');
  await client.auth.authEnable().finally(() => client.close());
  return ['--source-user=root', `--source-password-file=${pair.secretFile('secret')}`];
}

test('an outage with a compaction is saved with a login, and needs no operator', async () => {
  await using pair = await startPair({ size: 3, ctlFlags: ['--user=root:secret'] });
  const { source, syncer } = pair;
  const args = await enableAuth(pair);
  syncer.start(args);
  await expectReplication(pair, 'first');
  await syncer.kill();
  await source.members[0]?.stop();
  source.members[0]?.start();
  await source.ready();
  await outrunLog(pair);
  syncer.start(args);
  await expectReplication(pair, 'followed');
  expect(await summariesOf(pair)).toMatchObject([{ kind: 'catch-up' }]);
  expect(syncer.output).not.toContain('STANDBY_OVERWRITTEN');
});

nightlyTest('variant')(
  'data that cannot be compared is saved with a login, under --ha',
  async () => {
    await using pair = await startPair({ size: 3, ctlFlags: ['--user=root:secret'] });
    const { syncer } = pair;
    const args = ['--ha', ...(await enableAuth(pair))];
    syncer.start(args);
    await forceFromOlderDisk(pair);
    await outrunLog(pair);
    syncer.start(args);
    await syncer.untilLogged('STANDBY_OVERWRITTEN');
    await expectReplication(pair, 'followed');
    const saves = await new Saves(new DataDir(syncer.dataDir)).list();
    expect(saves).toMatchObject([{ summary: { kind: 'overwrite', may_be_newer: true } }]);
    const snapshot = readFileSync(join(saves[0]?.folder ?? '', 'snapshot.db'), 'latin1');
    expect(snapshot.match(/value-of-the-standby/g)?.length).toBeGreaterThanOrEqual(2);
  },
);
