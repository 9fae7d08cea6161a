// @module-tag ci

import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { HaPair, isActive, isWarm } from '../../kit/ha-pair.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { until } from '../../kit/until.ts';
import { HaInstances } from '../../replica/kit/ha-instances.ts';

type Minor = Parameters<typeof binariesFor>[0];

async function takeOverMirror(minor: Minor): Promise<void> {
  const programs = await binariesFor(minor);
  await using pair = await HaPair.start({ source: programs, destination: programs, sourceSize: 3 });
  const [active, passive] = [await pair.startActive(0), pair.at(1)];
  passive.start();
  await passive.until(isWarm);
  await pair.source.members[2]?.stop('SIGKILL');
  await active.kill('SIGTERM');
  await passive.until(isActive, 60_000);
  await pair.source.etcdctl(['put', 'a', '1']);
  await until(async () => (await pair.destination.etcdctl(['get', 'a'])) === 'a\n1\n', 'the key');
  expect(await pair.learners()).toMatchObject([{ url: passive.peerUrl }]);
}

async function takeOverReplica(minor: Minor, signal: 'SIGKILL' | 'SIGSTOP'): Promise<void> {
  await using ha = await HaInstances.create({ programs: await binariesFor(minor), sourceSize: 3 });
  const { active, passive } = await ha.settle();
  const [member] = ha.pair.source.members;
  if (signal === 'SIGKILL') await member?.stop(signal);
  else member?.signal(signal);
  await active.kill();
  await passive.until(isActive, 60_000);
  const put = ['put', 'a', '1', '--command-timeout=2s'];
  await until(async () => (await ha.pair.ctl(put)) === 'OK\n', 'a write at the standby');
}

const MIRROR = 'in mirror mode, a takeover works with a member of an etcd %s source down';
test.concurrent.each(['3.5'] as const)(MIRROR, takeOverMirror);
nightlyTest('other-release').each(['3.4', '3.7'] as const)(MIRROR, takeOverMirror);

const REPLICA = 'in replica mode, a takeover works after a member of an etcd %s source got %s';
test.concurrent.each([['3.6', 'SIGKILL']] as const)(REPLICA, takeOverReplica);
nightlyTest('other-release').each([['3.7', 'SIGSTOP']] as const)(REPLICA, takeOverReplica);
