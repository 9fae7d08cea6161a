// @module-tag ci
// @module-tag data-safety

import { readdirSync } from 'node:fs';
import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { ReplicaPair, type ReplicaPairOptions } from '../../kit/replica-pair.ts';
import type { Syncer } from '../../kit/syncer.ts';
import { until } from '../../kit/until.ts';
import { command, succeed } from '../kit/operator.ts';

const programs = await binariesFor('3.6');

async function replicating(options: Partial<ReplicaPairOptions> = {}): Promise<ReplicaPair> {
  const pair = await ReplicaPair.start({ programs, ...options });
  await pair.source.etcdctl(['put', 'shared', '1']);
  pair.syncer.start();
  await pair.syncer.caughtUp();
  await pair.untilEqual();
  return pair;
}

/** Both clusters then take a write, and etcd-syncer receives the source's. */
async function writeAtBoth(pair: ReplicaPair, syncer = pair.syncer): Promise<void> {
  await pair.ctl(['put', 'only-standby', 'x']);
  await pair.ctl(['put', 'shared', 'rehearsed']);
  await pair.source.etcdctl(['put', 'only-source', 'y']);
  await untilReceived(pair.source, syncer);
}

async function rehearse(pair: ReplicaPair): Promise<void> {
  expect(await succeed(pair, 'rehearse', '--yes')).toMatch(/would have waited/);
  await writeAtBoth(pair);
}

async function untilReceived(source: EtcdCluster, syncer: Syncer): Promise<void> {
  const [{ Status }] = JSON.parse(await source.etcdctl(['endpoint', 'status', '-w', 'json']));
  await syncer.until(({ positions }) => positions.committed >= Status.raftIndex);
}

async function kill({ members }: EtcdCluster): Promise<void> {
  await Promise.all(members.map(member => member.stop('SIGKILL')));
}

async function expectSourceData(pair: ReplicaPair): Promise<void> {
  expect(await pair.ctl(['get', 'only-', '--prefix'])).toBe('only-source\ny\n');
  expect(await pair.ctl(['get', 'shared'])).toBe('shared\n1\n');
}

async function revisionAt(pair: ReplicaPair): Promise<number> {
  return JSON.parse(await pair.ctl(['get', 'shared', '-w', 'json'])).header.revision;
}

async function standbyIdOf(pair: ReplicaPair): Promise<string> {
  const { plan } = JSON.parse(await succeed(pair, 'promote', '--undo', '--dry-run', '--json'));
  return plan.standby_cluster_id;
}

async function watchStandby(pair: ReplicaPair) {
  const client = new Etcd3({ hosts: pair.members[0]?.clientUrl ?? '' });
  const stream = await client.watchClient.watch();
  const responses: { canceled: boolean }[] = [];
  stream.on('error', () => undefined).on('data', response => responses.push(response));
  stream.write({ create_request: { key: Buffer.from('shared') } });
  await until(() => responses.length > 0, 'the watch');
  const close = () => {
    stream.cancel();
    client.close();
  };
  return { isCancelled: () => responses.some(each => each.canceled), [Symbol.dispose]: close };
}

test("an open watch prevents an undo, and a failover with the source's writes cancels it", async () => {
  await using pair = await replicating();
  using _ = await watchStandby(pair);
  await rehearse(pair);
  using watch = await watchStandby(pair);
  expect((await command(pair, 'promote', '--undo', '--yes')).output).toMatch(/has \d watcher/);
  const rehearsed = await revisionAt(pair);
  await kill(pair.source);

  await succeed(pair, 'promote', '--accept-loss');
  await expectSourceData(pair);
  await until(watch.isCancelled, 'the watch to be cancelled');
  expect(await revisionAt(pair)).toBeGreaterThan(rehearsed);
});

nightlyTest('variant')('without an open watch, a failover moves the database once', async () => {
  await using pair = await replicating();
  {
    using _ = await watchStandby(pair);
    await rehearse(pair);
  }
  const rehearsed = await revisionAt(pair);
  await kill(pair.source);
  const countHashes = async () => {
    const metrics = await (await fetch(`${pair.members[0]?.clientUrl}/metrics`)).text();
    return metrics.match(/^etcd_mvcc_hash_rev_duration_seconds_count .*/gm) ?? expect.fail();
  };
  const [hashes, logged] = [await countHashes(), pair.syncer.output.length];

  await succeed(pair, 'promote', '--accept-loss');
  await expectSourceData(pair);
  const log = pair.syncer.output.slice(logged);
  expect(log.match(/sending snapshot to standby member/g)).toHaveLength(1);
  expect(await countHashes()).toEqual(hashes);
  const folder = /"folder":"(.*?)"/.exec(log)?.[1] ?? '';
  expect(readdirSync(folder).sort()).toEqual(['changes.jsonl', 'summary.json']);
  await expect(pair.ctl(['get', 'shared', `--rev=${rehearsed + 1}`])).rejects.toThrow('compacted');
});

nightlyTest('large-size')('a new base replaces a log that fills up', async () => {
  await using pair = await replicating({ syncerArgs: ['--log-max-size=16MiB'] });
  await rehearse(pair);
  const client = new Etcd3({ hosts: pair.source.endpoints[0] ?? '' });
  using _ = { [Symbol.dispose]: () => client.close() };
  for (let i = 0; i < 80; i += 1) await client.put('large').value(String(i).padEnd(500_000));
  await untilReceived(pair.source, pair.syncer);
  await kill(pair.source);
  await succeed(pair, 'promote', '--accept-loss');
  await expectSourceData(pair);
  expect((await pair.ctl(['get', 'large', '--print-value-only'])).trim()).toBe('79');
});

nightlyTest('variant')(
  "a real promotion is taken back only with the standby's cluster ID",
  async () => {
    await using pair = await replicating();
    await succeed(pair, 'promote', '--accept-loss');
    const [, lease] = (await pair.ctl(['lease', 'grant', '600'])).split(' ');
    await pair.ctl(['put', 'only-standby', 'x', `--lease=${lease}`]);
    await pair.syncer.until(({ old_source }) => Boolean(old_source?.promoted_last_client_write_at));
    await pair.source.etcdctl(['put', 'only-source', 'y']);
    expect((await command(pair, 'promote', '--undo', '--yes')).output).toMatch(
      /written to the promoted cluster.*lacks 1 lease .*"only-standby".*--cluster-id=/s,
    );
    const id = `--cluster-id=${await standbyIdOf(pair)}`;
    expect(await succeed(pair, 'promote', '--undo', '--yes', id)).toMatch(/Saved \d+ change/);
    await pair.untilEqual();
    await expectSourceData(pair);
    await pair.syncer.until(({ verdict }) => verdict?.state === 'good');
    const repeated = JSON.parse(await succeed(pair, 'promote', '--undo', '--yes', '--json'));
    expect(repeated).toMatchObject({ outcome: 'not-promoted' });
  },
);

nightlyTest('variant')('refuses while clients write through the standby', async () => {
  await using pair = await replicating({ syncerArgs: ['--forward-writes'] });
  await pair.ctl(['put', 'forwarded', '1']);
  const { code, output } = await command(pair, 'rehearse', '--yes');
  expect({ code, output }).toEqual({ code: 3, output: expect.stringContaining('wrote through') });
});
