// @module-tag ci

import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { Program } from '../../kit/program.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import { until } from '../../kit/until.ts';

const programs = await binariesFor('3.5');

test('a machine is replaced by removing its member and adding a new one', async () => {
  await using pair = await ReplicaPair.start({ programs, size: 3 });
  pair.syncer.start();
  await pair.syncer.caughtUp();
  await pair.source.etcdctl(['put', 'a', '1']);
  await pair.untilEqual();
  const [first, , gone] = pair.members;
  const idOf = async (name: string): Promise<string> => {
    const list = await pair.ctl(['member', 'list']);
    return new RegExp(`^(\\w+), \\w+, ${name},`, 'm').exec(list)?.[1] ?? '';
  };
  const replacement = await pair.newMember('s3');
  const add = ['member', 'add', 's3', `--peer-urls=${replacement.peerUrl}`];
  // There is no URL for another virtual member. At first etcd itself rejects the addition, because
  // the cluster has only just started.
  await until(async () => {
    await expect(pair.ctl(add)).rejects.toThrow();
    const { last_errors } = await pair.syncer.status();
    return last_errors.some(({ message }) => message.includes('widen --virtual-member-ports'));
  }, 'etcd-syncer to reject the change');
  const virtualId = await idOf('etcd-syncer-of-\\w+-\\d{21}');
  await expect(pair.ctl(['member', 'remove', virtualId])).rejects.toThrow('can only promote');

  await gone?.stop('SIGKILL');
  const id = await idOf('s2');
  await until(
    async () => (await pair.ctl(['member', 'remove', id])).includes('removed'),
    'the removal',
  );
  await pair.syncer.until(({ replica }) => replica?.members.length === 2 && replica.leading);
  await until(async () => (await pair.ctl(add)).includes('added'), 'the new member');
  replacement.start(['--initial-cluster-state=existing']);
  await pair.syncer.until(({ replica }) => {
    const states = replica?.members.map(({ state }) => state) ?? [];
    return states.length === 3 && states.every(state => state === 'following');
  });
  await pair.source.etcdctl(['put', 'a', '2']);
  const expected = await pair.hashOf(pair.source.endpoints[0] ?? '');
  await until(
    async () => (await pair.hashOf(replacement.clientUrl)).hash === expected.hash,
    'equality',
  );

  // --standby-peers still names the removed member.
  await pair.syncer.kill();
  pair.syncer.start();
  await pair.syncer.caughtUp();
  await using command = new Program(['promote', ...pair.operatorArgs]);
  await command.exited();
  expect(command.stdout).toContain('no writes were lost');
  expect(await pair.ctl(['put', 'b', '2'], replacement)).toBe('OK\n');
  const list = (await pair.ctl(['member', 'list'], first)).trim().split('\n');
  expect(list.map(line => line.split(', ')[2]).toSorted()).toEqual(['s0', 's1', 's3']);
});
