// @module-tag ci
// @module-tag data-safety

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { replaceInFile } from '../../kit/damage.ts';
import { firstRelease, nightlyTest } from '../../kit/nightly.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import { bulkReadsAt } from '../../kit/source-load.ts';
import type { Syncer } from '../../kit/syncer.ts';
import { untilReceived } from '../../replication/rehearsal-kit.ts';
import { HaInstances } from '../kit/ha-instances.ts';
import { succeed } from '../kit/operator.ts';

const PASSWORD = 'a-password-of-the-tests';
const WITH_AUTH = { sourceFlags: ['--bcrypt-cost=4'], ctlFlags: [`--user=root:${PASSWORD}`] };

/** Returns the flags with which etcd-syncer logs in. */
async function enableAuth(pair: ReplicaPair): Promise<string[]> {
  for (const command of [`user add root:${PASSWORD}`, 'user grant-role root root', 'auth enable'])
    await pair.source.etcdctl(command.split(' '));
  return ['--source-user=root', `--source-password-file=${pair.secretFile(PASSWORD)}`];
}

/** Each round has entries that leave a trace if they are skipped or applied twice. */
function startWriting({ endpoints }: EtcdCluster, rounds = Infinity, valueBytes = 10) {
  const client = new Etcd3({
    hosts: [...endpoints],
    auth: { username: 'root', password: PASSWORD },
  });
  let isStopped = false;
  const write = async (): Promise<void> => {
    for (let round = 0; round < rounds && !isStopped; round += 1) {
      const { ID } = await client.leaseClient.leaseGrant({ TTL: 3_600 });
      await client.put(`leased/${round}`).lease(ID);
      if (round % 4 > 0) await client.leaseClient.leaseRevoke({ ID });
      const { header } = await client.put('counter').value(String(round).padEnd(valueBytes));
      if (round % 10 === 0) await client.kv.compact({ revision: header.revision });
      if (round % 20 === 0) await client.role(`role-${header.revision}`).create();
      await sleep(5);
    }
  };
  const done = write().finally(() => client.close());
  const stop = (): Promise<void> => {
    isStopped = true;
    return done;
  };
  return { done, [Symbol.asyncDispose]: stop };
}

/** Keys with their revisions, and what a hash does not cover. */
async function contentsAt(pair: ReplicaPair, side: 'source' | 'standby') {
  const ctl = (command: string): Promise<string> =>
    side === 'source' ? pair.source.etcdctl(command.split(' ')) : pair.ctl(command.split(' '));
  return {
    keys: JSON.parse(await ctl('get c m -w json')).kvs,
    leases: (await ctl('lease list')).split('\n').sort(),
    roles: await ctl('role list'),
    auth: await ctl('auth status'),
  };
}

async function untilProtected(syncer: Syncer): Promise<void> {
  await syncer.until(({ verdict }) => verdict?.text.startsWith('A rehearsal has') === true);
}

test.for(firstRelease(['3.5', '3.6'] as const))(
  'the base comes from a standby of etcd %s while the source takes writes',
  async line => {
    await using pair = await ReplicaPair.start({ programs: await binariesFor(line), ...WITH_AUTH });
    const { source, syncer } = pair;
    syncer.start(await enableAuth(pair));
    await syncer.caughtUp();
    const rehearse = async (): Promise<void> => {
      await using _ = startWriting(source);
      // A login at the standby shifts its indexes against the source's.
      await pair.ctl(['get', 'counter']);
      await succeed(pair, 'rehearse', '--yes');
      await pair.ctl(['del', 'leased/', '--prefix']);
      await pair.ctl(['role', 'add', 'of-the-test']);
    };

    let before = await bulkReadsAt(source);
    await rehearse();
    await succeed(pair, 'promote', '--undo', '--yes');
    expect(await bulkReadsAt(source)).toEqual(before);
    await pair.untilEqual();
    expect(await contentsAt(pair, 'standby')).toEqual(await contentsAt(pair, 'source'));

    before = await bulkReadsAt(source);
    await rehearse();
    await untilReceived(syncer, source);
    expect(await bulkReadsAt(source)).toEqual(before);
    const expected = await contentsAt(pair, 'source');
    const { revision } = await pair.hashOf(source.endpoints[0] ?? '');
    await source.members[0]?.stop('SIGKILL');
    const report = JSON.parse(await succeed(pair, 'promote', '--accept-loss', '--json'));
    expect(report.revision).toBe(revision);
    expect(await contentsAt(pair, 'standby')).toEqual(expected);
  },
);

nightlyTest('variant')("the first base is the history's, unless that is damaged", async () => {
  // The leader then sends a snapshot, which becomes the history's base.
  const shortLog = ['--snapshot-count=2', '--snapshot-catchup-entries=1'];
  const options = { ...WITH_AUTH, sourceFlags: [...WITH_AUTH.sourceFlags, ...shortLog] };
  await using pair = await ReplicaPair.start({ programs: await binariesFor('3.6'), ...options });
  const { source, syncer } = pair;
  await source.etcdctl(['put', 'constant', 'the right value']);
  syncer.start([...(await enableAuth(pair)), '--history-retention=1h']);
  await syncer.until(({ history }) => Boolean(history?.windows.length));
  await syncer.caughtUp();
  const standby = { endpoints: pair.members.map(({ clientUrl }) => clientUrl) };
  /** Returns how many snapshots the standby sent at the start. */
  const rehearse = async (): Promise<number> => {
    await startWriting(source, 3).done;
    const before = await bulkReadsAt(standby);
    await succeed(pair, 'rehearse', '--yes');
    const { snapshots } = await bulkReadsAt(standby);
    await pair.ctl(['del', 'leased/', '--prefix']);
    await succeed(pair, 'promote', '--undo', '--yes');
    await pair.untilEqual();
    expect(await contentsAt(pair, 'standby')).toEqual(await contentsAt(pair, 'source'));
    return snapshots - before.snapshots;
  };
  expect(await rehearse(), syncer.output).toBe(0);

  const history = join(syncer.dataDir, 'timelines');
  const base = readdirSync(history, { recursive: true, encoding: 'utf8' }).find(name =>
    name.endsWith('.db'),
  );
  replaceInFile(join(history, base ?? ''), 'the right value', 'the wrong value');
  expect(await rehearse()).toBe(1);
  expect(syncer.output).toContain("could not use the history's base");
});

nightlyTest('large-size')('the first base is never one that the history has computed', async () => {
  await using pair = await ReplicaPair.start({ programs: await binariesFor('3.6'), ...WITH_AUTH });
  const { source, syncer } = pair;
  syncer.start([...(await enableAuth(pair)), '--history-retention=1h', '--log-max-size=16MiB']);
  await syncer.until(({ history }) => Boolean(history?.windows.length));
  await syncer.caughtUp();
  const bases = () =>
    readdirSync(join(syncer.dataDir, 'timelines'), { recursive: true, encoding: 'utf8' }).filter(
      name => /\d+-\d+-\d+\.db$/.test(name),
    );
  const first = bases();
  await startWriting(source, 50, 100_000).done;
  await expect.poll(() => bases().some(name => !first.includes(name))).toBe(true);
  const standby = { endpoints: pair.members.map(({ clientUrl }) => clientUrl) };
  const { snapshots } = await bulkReadsAt(standby);
  await succeed(pair, 'rehearse', '--yes');
  expect((await bulkReadsAt(standby)).snapshots).toBe(snapshots + 1);
});

nightlyTest('variant')(
  "at the log's limit, the owner takes a base from its history and passes it on",
  async () => {
    const programs = await binariesFor('3.6');
    const syncerArgs = ['--log-max-size=16MiB'];
    await using ha = await HaInstances.create({ programs, syncerArgs, ...WITH_AUTH });
    const { pair, instances } = ha;
    const { source } = pair;
    const [owner, other] = instances;
    const login = await enableAuth(pair);
    ha.start(owner, [...login, '--history-retention=1h']);
    await owner.until(({ history }) => Boolean(history?.windows.length));
    await owner.caughtUp();
    ha.start(other, login);
    await ha.settle();

    const before = await bulkReadsAt(source);
    await succeed(pair, 'rehearse', '--yes');
    await untilProtected(other);
    await startWriting(source, 200, 100_000).done;
    await untilReceived(other, source).catch(async (cause: unknown) => {
      const status = JSON.stringify(await owner.status().catch(String));
      throw new Error(`the owner passed no base on: ${status}\n${owner.output}`, { cause });
    });
    await other.until(({ log_bytes = Infinity }) => log_bytes < 8 * 1024 ** 2);
    await owner.kill();
    await other.until(({ phase, source }) => phase === 'rehearsing' && source.connected === true);
    const { code, output } = await ha.run(other, ['promote', '--undo', '--yes']);
    expect(code, output).toBe(0);
    expect(await bulkReadsAt(source), ha.logs).toEqual(before);
    await pair.untilEqual();
    expect(await contentsAt(pair, 'standby')).toEqual(await contentsAt(pair, 'source'));
  },
);
