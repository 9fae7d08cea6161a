// @module-tag ci

import { expect, test } from 'vitest';
import { SyncerError } from '../../src/base/errors/errors.ts';
import { EtcdClient } from '../../src/etcd/client/etcd-client.ts';
import { requireWritable } from '../../src/mirror/guards/destination-health.ts';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { HaPair } from '../kit/ha-pair.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Program } from '../kit/program.ts';

const programs = await binariesFor('3.6');
const ALARMS = ['NOSPACE', 'CORRUPT'];

async function raiseAlarm({ endpoints }: EtcdCluster, alarm: string): Promise<void> {
  const body = JSON.stringify({ action: 'ACTIVATE', alarm, memberID: '1' });
  const response = await fetch(`${endpoints[0]}/v3/maintenance/alarm`, { method: 'POST', body });
  expect(await response.text()).toContain(alarm);
}

test.concurrent('an alarm or outage at an idle destination shows in the verdict and blocks a planned promotion', async () => {
  await using setup = await HaPair.start({ source: programs, destination: programs, count: 1 });
  const { destination } = setup;
  const syncer = setup.at(0);
  syncer.start(['--ha=false']);
  await syncer.caughtUp();
  const admin = [`--http-url=${syncer.httpAddress}`, `--http-token-file=${setup.tokenFile}`];
  const expectRefusal = async (code: string, ...flags: string[]): Promise<void> => {
    await using promote = new Program(['promote', '--json', '--bump-limit=0', ...flags, ...admin]);
    expect(await promote.exited(), promote.stdout).not.toBe(0);
    expect(promote.stdout + promote.stderr).toContain(code);
  };
  for (const alarm of ALARMS) {
    const code = `DEST_${alarm}`;
    await raiseAlarm(destination, alarm);
    await expectRefusal(code, '--dry-run');
    await expectRefusal(code);
    await syncer.until(({ verdict }) => verdict?.state === 'bad' && verdict.code === code);
    await destination.etcdctl(['alarm', 'disarm']);
    await syncer.until(({ verdict }) => verdict?.state === 'good');
  }
  await destination.members[0]?.stop('SIGKILL');
  await expectRefusal('DEST_UNREACHABLE', '--dry-run');
  await syncer.until(({ verdict }) => verdict?.state === 'bad');
});

nightlyTest('variant').concurrent(
  'finds an alarm without permission to read the status, and writes nothing',
  async () => {
    await using cluster = await EtcdCluster.start({ programs });
    using client = new EtcdClient({
      endpoints: cluster.endpoints,
      tls: undefined,
      user: undefined,
      password: undefined,
    });
    const denied = new SyncerError('DEST_PERMISSION', 'denied', { etcd: 'permission denied' });
    const limited = {
      status: () => Promise.reject(denied),
      testPuts: client.testPuts.bind(client),
    };
    await requireWritable(limited, 'key');
    expect(await cluster.etcdctl(['get', 'key'])).toBe('');
    for (const alarm of ALARMS) {
      await raiseAlarm(cluster, alarm);
      await expect(requireWritable(limited, 'key')).rejects.toMatchObject({
        code: `DEST_${alarm}`,
      });
      await cluster.etcdctl(['alarm', 'disarm']);
    }
  },
);
