// @module-tag ci
// @module-tag data-safety

import { once } from 'node:events';
import { appendFileSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { Ballast, MIN_BALLAST_BYTES } from '../../../src/storage/data-dir/ballast.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { freePort } from '../../kit/ports.ts';
import { Program } from '../../kit/program.ts';
import { ReplicaPair, type ReplicaPairOptions } from '../../kit/replica-pair.ts';
import { SmallDisk } from '../../kit/small-disk.ts';
import { until } from '../../kit/until.ts';
import { command, succeed } from '../kit/operator.ts';

/* Whatever a test does to the standby, the rehearsal can end with the source's data. */

const programs = await binariesFor('3.6');

async function replicating(options: Partial<ReplicaPairOptions> = {}): Promise<ReplicaPair> {
  const pair = await ReplicaPair.start({ programs, ...options });
  await pair.source.etcdctl(['put', 'key/before', '1']);
  pair.syncer.start();
  await pair.syncer.caughtUp();
  await pair.untilEqual();
  return pair;
}

async function rehearse(pair: ReplicaPair): Promise<void> {
  await succeed(pair, 'rehearse', '--yes');
  await pair.ctl(['put', 'key/test', '1']);
}

async function receive(pair: ReplicaPair, value: string): Promise<void> {
  await pair.source.etcdctl(['put', 'key/during', value]);
  const [{ Status }] = JSON.parse(await pair.source.etcdctl(['endpoint', 'status', '-w', 'json']));
  await pair.syncer.until(({ positions }) => positions.committed >= Status.raftIndex);
}

async function restart({ syncer }: ReplicaPair): Promise<void> {
  await syncer.kill();
  syncer.start();
  await syncer.until(({ phase, positions }) => phase === 'rehearsing' && positions.received > 0);
}

async function undo(pair: ReplicaPair): Promise<string> {
  const output = await succeed(pair, 'promote', '--undo', '--yes');
  await pair.untilEqual();
  return output;
}

async function failOver(pair: ReplicaPair): Promise<string> {
  await pair.source.members[0]?.stop('SIGKILL');
  await pair.syncer.until(({ failover }) => failover?.answer === 'yes');
  const { code, output } = await command(pair, 'promote', '--accept-loss');
  expect(code, output + pair.syncer.output).toBe(0);
  await expectPromoted(pair);
  return output;
}

async function expectPromoted(pair: ReplicaPair): Promise<void> {
  expect(await pair.ctl(['get', 'key/', '--prefix'])).toBe('key/before\n1\nkey/during\nlast\n');
  await pair.ctl(['put', 'key/after', '1']);
}

/** etcd refuses until its members have been connected for 5 s. */
async function changeMembers(pair: ReplicaPair, ...args: string[]): Promise<void> {
  await until(() => pair.ctl(['member', ...args]).then(Boolean), 'the membership change');
}

async function addUnstarted(pair: ReplicaPair, ...flags: string[]): Promise<string> {
  const url = `http://127.0.0.1:${await freePort()}`;
  await changeMembers(pair, 'add', 'extra', `--peer-urls=${url}`, ...flags);
  return url;
}

async function fillQuota(pair: ReplicaPair): Promise<void> {
  const client = new Etcd3({ hosts: pair.members[0]?.clientUrl ?? '' });
  using _ = { [Symbol.dispose]: () => client.close() };
  await expect(async () => {
    for (let i = 0; ; i += 1) await client.put(`key/load${i}`).value(Buffer.alloc(1_000_000));
  }).rejects.toThrow('database space exceeded');
}

/** Deletes every key, compacts, adds a learner and fills the quota. Returns the learner's URL. */
async function wreck(pair: ReplicaPair): Promise<string> {
  const { header } = JSON.parse(await pair.ctl(['del', '', '--prefix', '-w', 'json']));
  await pair.ctl(['compact', String(header.revision)]);
  const url = await addUnstarted(pair, '--learner');
  await fillQuota(pair);
  return url;
}

async function lockOut(pair: ReplicaPair): Promise<void> {
  await pair.ctl(['user', 'add', 'root:unknown']);
  await pair.ctl(['auth', 'enable']);
}

async function takePort({ pairArgs }: ReplicaPair): Promise<AsyncDisposable> {
  const port = /--standby-listen-peer-urls=\S*:(\d+)/.exec(pairArgs.join(' '))?.[1];
  const server = createServer(socket => socket.destroy()).listen(Number(port), '127.0.0.1');
  await once(server, 'listening');
  return server;
}

async function promoteStandbyOnly({ syncer, members }: ReplicaPair, ...flags: string[]) {
  await using program = new Program([
    ...['promote', '--accept-loss', '--standby-only', '--mode=replica', ...flags],
    `--standby-peers=${members[0]?.peerUrl}`,
    `--data-dir=${syncer.dataDir}`,
  ]);
  return { code: await program.exited(), output: program.stdout + program.stderr };
}

/** An outage between two polls would leave the status with its cached plan for a minute. */
async function erase(pair: ReplicaPair): Promise<void> {
  for (const member of pair.members) await pair.loseDisk(member);
  await pair.syncer.until(({ failover }) => failover?.answer === 'no');
  for (const member of pair.members) member.start();
}

async function expectBlocked(pair: ReplicaPair, remedy: string, flag: string): Promise<void> {
  await pair.syncer.until(
    ({ verdict }) => verdict?.state === 'bad' && verdict.text.includes(remedy),
  );
  const { code, output } = await command(pair, 'promote', flag, '--dry-run');
  expect(output).toContain(remedy);
  expect(code).not.toBe(0);
}

nightlyTest('drill')('an undo and a failover both rebuild a wrecked standby', async () => {
  const quota = ['--quota-backend-bytes=4000000'];
  await using pair = await replicating({ sourceFlags: quota, standbyFlags: quota });
  await rehearse(pair);
  await pair.syncer.until(({ failover }) => failover?.answer === 'yes');
  expect(await promoteStandbyOnly(pair, '--accept-incomplete')).toEqual({
    code: 3,
    output: expect.stringContaining('PROMOTE_STANDBY_SERVED'),
  });
  const learner = await wreck(pair);
  await receive(pair, 'first');
  await expect(takePort(pair)).rejects.toThrow('EADDRINUSE');
  const output = await undo(pair);
  expect(output).toContain(`(${learner}) will be removed`);
  expect(readFileSync(/\S+changes.jsonl/.exec(output)?.[0] ?? '', 'utf8')).toContain('key/load');

  await rehearse(pair);
  await wreck(pair);
  await restart(pair);
  await receive(pair, 'last');
  expect(await failOver(pair)).toContain('was removed from the standby');
  expect((await pair.ctl(['member', 'list'])).trim().split('\n')).toHaveLength(1);
  expect(await new Ballast(pair.syncer.dataDir).size()).toBe(0);
});

test('an undo needs the login disabled, and removes an unstarted voter that the quorum needs', async () => {
  await using pair = await replicating();
  await rehearse(pair);
  await lockOut(pair);
  await expectBlocked(pair, 'disable authentication', '--undo');
  await pair.ctl(['--user=root:unknown', 'auth', 'disable']);

  const voter = await addUnstarted(pair);
  expect(await undo(pair)).toContain(`(${voter}) will be removed`);
  await rehearse(pair);
  await addUnstarted(pair);
  await receive(pair, 'last');
  await failOver(pair);
});

nightlyTest('variant')(
  'a standby that was erased and locked is rebuilt once the operator confirms its ID',
  async () => {
    await using pair = await replicating({ isAdopted: true });
    await rehearse(pair);
    await erase(pair);
    await receive(pair, 'last');
    await expectBlocked(pair, '--cluster-id=', '--accept-loss');
    await lockOut(pair);
    await pair.source.members[0]?.stop('SIGKILL');
    const { destination } = await pair.syncer.status();
    await succeed(pair, 'promote', '--accept-loss', `--cluster-id=${destination.cluster_id}`);
    await expectPromoted(pair);
  },
);

nightlyTest('variant')(
  '`leave` and `reset` end a rehearsal whose standby is lost for good',
  async () => {
    await using pair = await replicating();
    await rehearse(pair);
    await pair.members[0]?.stop('SIGKILL');
    await pair.syncer.kill();
    for (const args of [
      ['leave', `--source-endpoints=${pair.source.endpoints}`],
      ['reset', '--force', '--yes'],
    ]) {
      await using program = new Program([...args, `--data-dir=${pair.syncer.dataDir}`]);
      expect(await program.exited(), program.stderr).toBe(0);
      expect(program.stdout + program.stderr).toContain('a rehearsal is in progress');
    }
    expect((await pair.source.etcdctl(['member', 'list'])).trim().split('\n')).toHaveLength(1);
  },
);

nightlyTest('variant')(
  'a full disk prevents neither an undo nor a failover',
  { tags: ['tmpfs'] },
  async () => {
    using disk = SmallDisk.mount(330);
    const { dataDir } = disk;
    await using pair = await replicating({ syncerOptions: { dataDir } });
    const fill = async () => {
      await until(
        async () => (await new Ballast(dataDir).size()) > MIN_BALLAST_BYTES,
        'the ballast',
      );
      expect(() => {
        for (;;) appendFileSync(join(dataDir, '..', 'filler'), Buffer.alloc(8_000_000));
      }).toThrow('ENOSPC');
      await pair.source.etcdctl(['put', 'unreceived', 'x'.repeat(100_000)]);
    };
    await rehearse(pair);
    await fill();
    expect(await undo(pair)).toMatch(/without a copy.*were not saved/s);

    disk.resize(630);
    await rehearse(pair);
    await receive(pair, 'last');
    await fill();
    await restart(pair);
    expect(await failOver(pair)).toContain('were not saved');
    expect(pair.syncer.output).not.toContain("could not cancel the standby's open watches");
  },
);

nightlyTest('variant')(
  'status, the dry run and the failover name the full members that need a restart',
  async () => {
    const quota = ['--quota-backend-bytes=4000000'];
    await using pair = await replicating({ size: 3, sourceFlags: quota, standbyFlags: quota });
    await rehearse(pair);
    await fillQuota(pair);
    await lockOut(pair);
    await pair.members[2]?.stop();
    await receive(pair, 'last');
    const advice = /restart s[01], s[01] afterwards.*start s2, restart it once/s;
    await pair.syncer.until(
      ({ overview }) =>
        overview?.failover.text === 'Yes, with risks' && advice.test(overview.failover.detail),
    );
    await pair.source.members[0]?.stop('SIGKILL');
    expect(await succeed(pair, 'promote', '--accept-loss', '--dry-run')).toMatch(advice);
    expect(await succeed(pair, 'promote', '--accept-loss')).toMatch(advice);
  },
);
