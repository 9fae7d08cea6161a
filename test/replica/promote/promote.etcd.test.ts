// @module-tag ci

import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import type { PromotionStatus } from '../../../src/promotion/types.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { Program } from '../../kit/program.ts';
import { reportOf } from '../../kit/promote-pair.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import { until } from '../../kit/until.ts';
import { Writers } from '../../kit/writers.ts';

const programs = await binariesFor('3.5');

async function promote(pair: ReplicaPair): Promise<PromotionStatus> {
  const command = new Program(['promote', '--json', ...pair.operatorArgs]);
  return reportOf(command, await command.exited());
}

test("a standby elects its own leader after a promotion, and has all of the source's data", async () => {
  await using pair = await ReplicaPair.start({ programs, size: 3 });
  const granted = await pair.source.etcdctl(['lease', 'grant', '600']);
  const lease = /lease (\w+) granted/.exec(granted)?.[1] ?? '';
  await pair.source.etcdctl(['put', 'a', '1', `--lease=${lease}`]);
  pair.syncer.start();
  await pair.syncer.caughtUp();
  await pair.untilEqual();
  const { revision } = await pair.hashOf(pair.source.endpoints[0] ?? '');
  expect(await promote(pair)).toMatchObject({ complete: true });
  expect(await pair.ctl(['put', 'b', '2'])).toBe('OK\n');
  expect(await pair.ctl(['get', 'a', '--print-value-only'])).toBe('1\n');
  // The primary record has taken one revision.
  expect((await pair.hashOf(pair.members[0]?.clientUrl ?? '')).revision).toBe(revision + 2);
  expect(await pair.ctl(['lease', 'list'])).toContain(lease);
  expect((await pair.ctl(['member', 'list'])).trim().split('\n')).toHaveLength(3);
  expect(await pair.source.etcdctl(['member', 'list'])).not.toContain('learner=true');
  await pair.syncer.kill('SIGTERM');
  pair.syncer.start();
  expect(await pair.syncer.exited()).toBe(3);
  expect(pair.syncer.output).toContain('STANDBY_REMOVED');
  pair.syncer.start(['--after-promote']);
  await pair.syncer.until(({ phase }) => phase === 'promoted');
});

test('clients of a standby keep writing through a switchover', async () => {
  const syncerArgs = ['--forward-writes'];
  await using pair = await ReplicaPair.start({ programs, size: 3, syncerArgs });
  pair.syncer.start();
  const url = pair.members[0]?.clientUrl ?? '';
  await until(async () => (await pair.ctl(['put', 'first', '1'])) === 'OK\n', 'a write');
  expect(await pair.source.etcdctl(['get', 'first', '--print-value-only'])).toBe('1\n');
  const client = new Etcd3({ hosts: url });
  const seen: string[] = [];
  const watcher = await client.watch().prefix('w/').create();
  watcher.on('put', ({ key }) => seen.push(key.toString()));
  await using writers = new Writers(url, 4);
  await until(() => writers.acknowledged.length > 200, 'some writes');
  expect(await promote(pair)).toMatchObject({ complete: true });
  const before = writers.acknowledged.length;
  await until(() => writers.acknowledged.length > before + 200, 'more writes');
  await writers.stop();
  expect(await writers.lost()).toEqual([]);
  const kept = await client.getAll().prefix('w/').keys();
  await until(() => seen.length >= kept.length, 'all events');
  expect([...seen].sort()).toEqual([...kept].sort());
  await watcher.cancel();
  client.close();
});
