// @module-tag ci

import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import { describe, expect, test } from 'vitest';
import type { PromotionStatus } from '../../../src/contract/promotion/types.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { Program } from '../../kit/program.ts';
import { reportOf } from '../../kit/promote-pair.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import { until } from '../../kit/until.ts';
import { Writers } from '../../kit/writers.ts';

const programs = await binariesFor('3.5');

async function promote(pair: ReplicaPair, ...args: readonly string[]): Promise<Program> {
  const command = new Program(['promote', ...pair.operatorArgs, ...args]);
  await command.exited();
  return command;
}

async function promoteJson(
  pair: ReplicaPair,
  ...args: readonly string[]
): Promise<PromotionStatus> {
  const command = await promote(pair, '--json', ...args);
  return reportOf(command, await command.exited());
}

describe.concurrent.each([1, 3])('a standby of %i members', size => {
  test("elects its own leader after a promotion, and has all of the source's data", async () => {
    await using pair = await ReplicaPair.start({ programs, size });
    const granted = await pair.source.etcdctl(['lease', 'grant', '600']);
    const lease = /lease (\w+) granted/.exec(granted)?.[1] ?? '';
    await pair.source.etcdctl(['put', 'a', '1', `--lease=${lease}`]);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await pair.untilEqual();
    const { revision } = await pair.hashOf(pair.source.endpoints[0] ?? '');
    expect(await promoteJson(pair)).toMatchObject({ complete: true });
    expect(await pair.ctl(['put', 'b', '2'])).toBe('OK\n');
    expect(await pair.ctl(['get', 'a', '--print-value-only'])).toBe('1\n');
    // The primary record has taken one revision.
    expect((await pair.hashOf(pair.members[0]?.clientUrl ?? '')).revision).toBe(revision + 2);
    expect(await pair.ctl(['lease', 'list'])).toContain(lease);
    expect((await pair.ctl(['member', 'list'])).trim().split('\n')).toHaveLength(size);
    expect(await pair.source.etcdctl(['member', 'list'])).not.toContain('learner=true');
    await pair.syncer.kill('SIGTERM');
    pair.syncer.start();
    expect(await pair.syncer.exited()).toBe(3);
    expect(pair.syncer.output).toContain('STANDBY_REMOVED');
    pair.syncer.start(['--after-promote']);
    await pair.syncer.until(({ phase }) => phase === 'promoted');
  });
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
  expect(await promoteJson(pair)).toMatchObject({ complete: true });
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

test('promotion with a dead source requires --accept-loss', async () => {
  await using pair = await ReplicaPair.start({ programs });
  await pair.source.etcdctl(['put', 'a', '1']);
  pair.syncer.start();
  await pair.syncer.caughtUp();
  await pair.untilEqual();
  const ready = await promote(pair, '--dry-run');
  expect(ready.stdout).toMatch(/^ready/);
  const foreign = await promote(pair, '--accept-loss', '--bump-revision');
  expect(foreign.stderr).toContain('CONFIG_INVALID');
  await pair.source.members[0]?.stop('SIGKILL');
  const refused = await promote(pair);
  expect(refused.stdout).toMatch(/PROMOTE_SOURCE_SILENT.*--accept-loss/);
  const { revision } = await pair.hashOf(pair.members[0]?.clientUrl ?? '');
  const done = await promote(pair, '--accept-loss');
  expect(done.stdout).toMatch(/may be missing.*Switch clients[^\n]*\n$/s);
  expect(done.stderr).not.toMatch(/ \w+=/);
  expect(await pair.ctl(['put', 'b', '2'])).toBe('OK\n');
  expect(await pair.ctl(['get', 'a', '--print-value-only'])).toBe('1\n');
  // A revision that the source may have issued must not be valid at the standby.
  const after = await pair.hashOf(pair.members[0]?.clientUrl ?? '');
  expect(after.revision).toBeGreaterThan(revision + 1_000);
  await expect(pair.ctl(['get', 'a', `--rev=${revision + 1}`])).rejects.toThrow('compacted');
  expect(await pair.ctl(['get', '', '--prefix', '--keys-only'])).toMatch(
    /^__etcd_syncer__\/primary\/.*\n\na\n\nb\n\n$/,
  );
});

test('a client that still writes to the source blocks a switchover, and a failover reuses none of its revisions', async () => {
  await using pair = await ReplicaPair.start({ programs, syncerArgs: ['--forward-writes'] });
  pair.syncer.start();
  await pair.syncer.caughtUp();
  const client = new Etcd3({ hosts: pair.source.endpoints });
  let [known, isStopped] = [0, false];
  const writing = (async () => {
    for (; !isStopped; await sleep(100))
      known = Number((await client.put('a').value('1')).header.revision);
  })();
  try {
    await until(() => known > 0, 'a write');
    const refused = await promote(pair);
    expect(refused.stdout + refused.stderr).toContain('PROMOTE_SOURCE_WRITTEN');
    expect(await promoteJson(pair, '--accept-loss')).toMatchObject({ complete: false });
  } finally {
    isStopped = true;
    await writing;
    client.close();
  }
  await until(async () => (await pair.ctl(['put', 'b', '1'])) === 'OK\n', 'a write at the standby');
  expect((await pair.hashOf(pair.members[0]?.clientUrl ?? '')).revision).toBeGreaterThan(known + 1);
});
