// @module-tag ci

import { expect, test } from 'vitest';
import { availableReleases } from './binaries.ts';
import { EtcdCluster } from './cluster.ts';
import { until } from './until.ts';

const programs = (await availableReleases()).at(-1);
if (programs === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');

test('a wait fails immediately, with the end of the log, when a server exits unexpectedly', async () => {
  await using cluster = await EtcdCluster.start({ programs });
  const [member] = cluster.members;
  if (member === undefined) throw new Error('no member');
  const never = until(() => false, 'nothing', 600_000);
  process.kill(member.pid, 'SIGKILL');
  await expect(never).rejects.toThrow(/^etcd m0 has ended \(SIGKILL\):\n.*"caller"/s);
  await expect(cluster.ready()).rejects.toThrow('etcd m0 has ended');
  // After `stop`, the exit no longer counts as a crash, and the member can be restarted.
  await member.stop();
  await expect(until(() => false, 'nothing', 1)).rejects.toThrow('waited 1 ms for nothing');
  member.start();
  await cluster.ready();
});
