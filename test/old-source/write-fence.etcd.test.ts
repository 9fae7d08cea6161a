// @module-tag ci
// @module-tag data-safety

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { utf8ToByteString } from '../../src/base/model/bytes.ts';
import { DEFAULT_CHECKPOINT_PREFIX } from '../../src/checkpoint/copies.ts';
import { EtcdClient } from '../../src/etcd/client/etcd-client.ts';
import { WRITE_FENCE_ID } from '../../src/etcd/client/write-fence.ts';
import { stopWrites } from '../../src/old-source/write-fence/stop-writes.ts';
import { binariesFor } from '../kit/binaries.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { Program } from '../kit/program.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import { succeed } from '../replica/kit/operator.ts';

/** etcd reports a start time and its clock to a second each, so a shorter outage proves no restart. */
const OUTAGE_MS = 2_500;
const LIFT_COMMAND = /`etcdctl --endpoints=http\S+ alarm disarm`/;
const STOP_COMMAND = /`etcd-syncer (fence --stop-writes.*?)`/;

async function expectStopped(cluster: EtcdCluster): Promise<void> {
  await expect(cluster.etcdctl(['put', 'astray', '1'])).rejects.toThrow(/space exceeded/);
  expect(await cluster.etcdctl(['alarm', 'list'])).toContain(`${WRITE_FENCE_ID}`);
}

/** As by three operators at once. */
async function stopThreeTimes(old: readonly string[], promoted: readonly string[]) {
  const anonymous = { tls: undefined, user: undefined, password: undefined };
  const ownPrefix = utf8ToByteString(DEFAULT_CHECKPOINT_PREFIX);
  using oldClient = new EtcdClient({ endpoints: old, ...anonymous });
  using promotedClient = new EtcdClient({ endpoints: promoted, ownPrefix, ...anonymous });
  const request = {
    old: oldClient,
    promoted: promotedClient,
    checkpointPrefix: ownPrefix,
    findObjection: () => undefined,
  };
  return await Promise.all([1, 2, 3].map(() => stopWrites(request)));
}

// Releases before 3.6 switch to another applier when an alarm is raised.
test.concurrent.each(['3.5', '3.7'] as const)(
  'etcd %s: a returned primary rejects writes until it is disarmed, or a failback has replaced its data',
  async version => {
    await using pair = await ReplicaPair.start({ programs: await binariesFor(version) });
    const { source, syncer } = pair;
    syncer.start();
    await syncer.caughtUp();
    await source.members[0]?.stop('SIGKILL');
    await Promise.all([succeed(pair, 'promote', '--accept-loss'), sleep(OUTAGE_MS)]);
    source.members[0]?.start();
    await pair.ctl(['put', 'new', '1']);
    await syncer.until(({ old_source }) => old_source?.write_fence?.state === 'raised');
    await expectStopped(source);
    await syncer.until(({ verdict }) => LIFT_COMMAND.test(verdict?.detail ?? ''));

    await source.etcdctl(['alarm', 'disarm']);
    await source.etcdctl(['put', 'late', '1']);
    const reached = await syncer.until(({ verdict }) => STOP_COMMAND.test(verdict?.action ?? ''));
    const [, printed = ''] = STOP_COMMAND.exec(reached.verdict?.action ?? '') ?? [];
    await using stop = new Program(printed.split(' '));
    expect(await stop.exited(), stop.stderr).toBe(0);
    await expectStopped(source);

    const promoted = pair.members.map(({ clientUrl }) => clientUrl);
    const switched = 'its addresses lead to the new primary';
    expect(await stopThreeTimes(promoted, promoted)).toEqual(Array(3).fill(switched));
    expect(await stopThreeTimes(source.endpoints, promoted)).toEqual(Array(3).fill(undefined));

    const { saved } = JSON.parse(await succeed(pair, 'failback', '--yes', '--json')).failback;
    expect(saved).toMatchObject({ changes: 1 });
    await pair.ctl(['put', 'newer', '1']);
    await pair.untilEqual();
    expect(await source.etcdctl(['get', 'newer', '--print-value-only'])).toBe('1\n');
    expect(await source.etcdctl(['alarm', 'list'])).toBe('');
    expect(await pair.ctl(['alarm', 'list'])).toBe('');
  },
);
