// @module-tag nightly
// @module-tag drill

import { expect, test } from 'vitest';
import { fill } from '../kit/bulk.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { settledDifferences } from '../kit/compare.ts';
import { FaultLink, type LinkFaults } from '../kit/fault-link.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { release } from './bad-input-helpers.ts';
import { outgrowLog, restartSource, shortLog } from './snapshot-helpers.ts';

const VALUE = 'x'.repeat(1_000);
/** At this rate the snapshot takes a few seconds. */
const SLOW: LinkFaults = { bytesPerSecond: 160 * 1024 };
/**
 * The pause doubles with each snapshot, and eventually exceeds the time that the source takes to
 * restart.
 */
const MAX_ROUNDS = 6;
const PENDING = 'received a snapshot from the leader';

test('backs off after repeated snapshots, and needs only one more once the log gets through', async () => {
  await using fromSource = await FaultLink.start();
  await using toLearner = await FaultLink.start();
  const setLinks = (faults: LinkFaults): void => {
    for (const link of [fromSource, toLearner]) link.set(faults);
  };
  await using source = await EtcdCluster.start({
    programs: release,
    flags: shortLog(release),
    advertisePeer: async url => {
      fromSource.target = url;
      return fromSource.url;
    },
  });
  await using destination = await EtcdCluster.start({ programs: release });
  const { endpoints } = source;
  await fill({ endpoints, from: 0, to: 500 }, () => VALUE);
  await outgrowLog(source, release);
  await using syncer = await Syncer.create([
    `--source-endpoints=${endpoints[0]}`,
    `--dest-endpoints=${destination.endpoints[0]}`,
    `--initial-advertise-peer-urls=${toLearner.url}`,
  ]);
  toLearner.target = syncer.peerUrl;
  await source.addLearner(toLearner.url);
  const snapshotsReceived = (): number => syncer.output.split(PENDING).length - 1;
  const isPaused = (): boolean => syncer.output.includes('"code":"SNAPSHOT_ROUNDS"');
  syncer.start();
  for (let round = 0; round < MAX_ROUNDS && !isPaused(); round += 1) {
    setLinks(SLOW);
    await until(
      async () => isPaused() || (await isSending(source)),
      'a snapshot transfer to start',
    );
    // These entries follow the snapshot, and take longer to arrive than one check of the log.
    await fill({ endpoints, from: 0, to: 200 }, () => `${round} ${VALUE}`);
    await until(() => isPaused() || snapshotsReceived() > round, 'the snapshot to arrive');
    if (isPaused()) break;
    setLinks({ resets: 1 });
    await outgrowLog(source, release);
    await restartSource(source);
  }
  expect(isPaused()).toBe(true);
  const before = snapshotsReceived();
  expect(before).toBeGreaterThanOrEqual(2);

  // A restart clears the pause.
  await syncer.kill('SIGTERM');
  setLinks({});
  syncer.start();
  await syncer.caughtUp(60_000);
  expect(snapshotsReceived()).toBe(before + 1);
  expect(await settledDifferences(source, destination)).toEqual([]);
});

async function isSending({ endpoints }: EtcdCluster): Promise<boolean> {
  const metrics = await (await fetch(`${endpoints[0]}/metrics`)).text();
  return /^etcd_network_snapshot_send_inflights_total\{.*\} 1$/m.test(metrics);
}
