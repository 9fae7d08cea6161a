// @module-tag ci

import { existsSync, mkdirSync, readFileSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { Etcd3, type IOptions } from 'etcd3';
import { expect, test } from 'vitest';
import { required } from '../../../src/base/util/required.ts';
import type { PromotionStatus } from '../../../src/promotion/types.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { backdateOutage } from '../../kit/outage.ts';
import { Program } from '../../kit/program.ts';
import { reportOf } from '../../kit/promote-pair.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import { Syncer } from '../../kit/syncer.ts';
import { until } from '../../kit/until.ts';
import { HaInstances } from '../kit/ha-instances.ts';

/* After a failover, no client of the standby keeps a write that was lost. */

const programs = await binariesFor('3.5');
const FAIL_OVER_JSON = ['promote', '--accept-loss', '--json'];
const AS_ROOT = { auth: { username: 'root', password: 'secret' } };

async function enableAuth({ source }: ReplicaPair): Promise<void> {
  for (const command of ['user add root:secret', 'auth enable'])
    await source.etcdctl(command.split(' '));
  source.ctlFlags = ['--user=root:secret'];
}

async function startReplicating(
  size: number,
  { version = '3.5', hasAuth = false } = {},
): Promise<ReplicaPair> {
  const pair = await ReplicaPair.start({
    programs: await binariesFor(version),
    size,
    sourceFlags: ['--bcrypt-cost=4'],
    syncerArgs: hasAuth ? ['--source-user=root:secret'] : [],
  });
  if (hasAuth) await enableAuth(pair);
  const granted = await pair.source.etcdctl(['lease', 'grant', '600']);
  const lease = /lease (\w+) granted/.exec(granted)?.[1];
  await pair.source.etcdctl(['put', 'a', '1', `--lease=${lease}`]);
  pair.syncer.start();
  for (const member of pair.members) {
    await until(async () => (await pair.ctl(['get', 'a'], member)) !== '', 'the member to answer');
  }
  return pair;
}

async function failOver(pair: ReplicaPair, ...flags: string[]): Promise<string> {
  await pair.source.members[0]?.stop('SIGKILL');
  await using command = new Program(['promote', '--accept-loss', ...flags, ...pair.operatorArgs]);
  await command.exited();
  return command.stdout + command.stderr;
}

async function failOverJson(pair: ReplicaPair, ...flags: string[]): Promise<PromotionStatus> {
  await pair.source.members[0]?.stop('SIGKILL');
  await using command = new Program([...FAIL_OVER_JSON, ...flags, ...pair.operatorArgs]);
  return reportOf(command, await command.exited());
}

/** Only the log line that announces a snapshot of the standby counts its watchers. */
function hasSavedSnapshot({ syncer }: ReplicaPair): boolean {
  return syncer.output.includes('"watchers":[');
}

/** Opens two watches at each member that do not require a leader: a current one, and one from a lost revision. */
async function watchAll({ members }: ReplicaPair, options: Partial<IOptions> = {}) {
  const clients = members.map(({ clientUrl }) => new Etcd3({ ...options, hosts: clientUrl }));
  let cancelled = 0;
  for (const client of clients) {
    const stream = await client.watchClient.watch();
    stream.on('error', () => undefined);
    let created = 0;
    stream.on('data', response => {
      created += Number(response.created);
      cancelled += Number(response.canceled && response.compact_revision !== '0');
    });
    for (const start_revision of [0, 10]) {
      stream.write({ create_request: { key: Buffer.from('a'), start_revision } });
    }
    await until(() => created === 2, 'the watches');
  }
  return {
    cancelled: () => until(() => cancelled === 2 * members.length, 'all watches to be cancelled'),
    [Symbol.dispose]: () => {
      for (const client of clients) client.close();
    },
  };
}

async function expectServing(pair: ReplicaPair): Promise<void> {
  await until(async () => (await pair.ctl(['put', 'b', '2'])) === 'OK\n', 'a write');
  // After a CORRUPT alarm, the service has to write the record again.
  const keys = /^__etcd_syncer__\/primary\/.*\n.*\na\n1\nb\n2\n$/;
  await until(
    async () => keys.test(await pair.ctl(['get', '', '--prefix'])),
    'the keys and the record',
  );
  expect(await pair.ctl(['lease', 'list'])).toContain('found 1 leases');
  // The new leader accepts writes before it has removed the last virtual member.
  const list = async () => (await pair.ctl(['member', 'list'])).trim().split('\n');
  await until(async () => (await list()).length === pair.members.length, 'the removals');
  const listed = await list();
  for (const { clientUrl } of pair.members) expect(listed.join()).toContain(clientUrl);
  await untilEqualHashes(pair);
}

async function untilEqualHashes(pair: ReplicaPair): Promise<void> {
  await until(async () => {
    const hashes = await Promise.all(pair.members.map(({ clientUrl }) => pair.hashOf(clientUrl)));
    return new Set(hashes.map(hash => JSON.stringify(hash))).size === 1;
  }, 'equal hashes');
}

test.concurrent('watches that were open are cancelled, by a service that logs in', async () => {
  await using pair = await startReplicating(1, { hasAuth: true });
  using watches = await watchAll(pair, AS_ROOT);
  expect((await failOverJson(pair)).warnings).toEqual([]);
  await watches.cancelled();
  await expectServing(pair);
  expect(existsSync(join(pair.syncer.dataDir, 'standby-snapshot.db'))).toBe(false);
  const [member] = pair.members;
  await member?.stop('SIGKILL');
  member?.start();
  await expectServing(pair);
});

nightlyTest('variant').concurrent(
  'a watch mirror of the standby survives its failover',
  async () => {
    await using pair = await startReplicating(1);
    await using copy = await EtcdCluster.start({ programs, size: 1 });
    await using mirror = await Syncer.create([
      '--source=watch',
      `--source-endpoints=${pair.members[0]?.clientUrl}`,
      `--dest-endpoints=${copy.endpoints.join()}`,
    ]);
    mirror.start();
    await mirror.until(({ phase }) => phase === 'replicating');
    using _watches = await watchAll(pair);

    expect((await failOverJson(pair)).warnings).toEqual([]);
    expect(hasSavedSnapshot(pair)).toBe(true);
    await expectServing(pair);
    const read = () => copy.etcdctl(['get', 'a', 'c']);
    const hasStopped = () => mirror.output.includes('SOURCE_HISTORY_DIVERGED');
    await until(async () => hasStopped() || (await read()).includes('b'), 'the mirror');
    expect([hasStopped(), await read()]).toEqual([false, 'a\n1\nb\n2\n']);
  },
);

nightlyTest('variant').concurrent(
  'a failover under a CORRUPT alarm raises the revision and reports the alarm',
  async () => {
    await using pair = await startReplicating(1);
    const body = JSON.stringify({ action: 'ACTIVATE', alarm: 'CORRUPT', memberID: '1' });
    await fetch(`${pair.source.endpoints[0]}/v3/maintenance/alarm`, { method: 'POST', body });
    await until(async () => (await pair.ctl(['alarm', 'list'])).includes('CORRUPT'), 'the alarm');
    expect((await failOverJson(pair)).warnings).toContainEqual({
      kind: 'rejects-writes',
      text: expect.stringContaining('CORRUPT'),
    });
    await pair.ctl(['alarm', 'disarm']);
    await expectServing(pair);
    expect((await pair.hashOf(pair.members[0]?.clientUrl ?? '')).revision).toBeGreaterThan(1_000);
  },
);

/** Restarts etcd-syncer as if a source with 1,000 writes per second had been lost that long ago. */
async function loseBusySource(pair: ReplicaPair, seconds: number): Promise<void> {
  await Promise.all([pair.syncer.kill(), pair.source.members[0]?.stop('SIGKILL')]);
  backdateOutage(pair.syncer.dataDir, seconds);
  pair.syncer.start();
  await pair.syncer.until(({ replica }) => replica !== undefined);
}

async function revisionOf(pair: ReplicaPair): Promise<number> {
  return JSON.parse(await pair.ctl(['get', 'a', '-w=json'])).header.revision;
}

/** Returns the first key that a watch from `start_revision` delivers, or "compacted". */
async function resumeWatch(
  { members }: ReplicaPair,
  start_revision: number,
  options: Partial<IOptions> = {},
): Promise<string> {
  const client = new Etcd3({ ...options, hosts: members.map(({ clientUrl }) => clientUrl) });
  try {
    const stream = await client.watchClient.watch();
    stream.write({ create_request: { key: Buffer.from('b'), start_revision } });
    return await new Promise((resolve, reject) => {
      stream.on('error', reject);
      stream.on('data', ({ canceled, events: [event] }) => {
        if (canceled || event) resolve(String(event?.kv.key ?? 'compacted'));
      });
    });
  } finally {
    client.close();
  }
}

test('a snapshot skips an hour of a busy source', async () => {
  await using pair = await startReplicating(1);
  await pair.syncer.until(({ revision_skip }) => revision_skip !== undefined);
  await loseBusySource(pair, 3_600);
  await pair.syncer.until(
    ({ revision_skip: skip }) =>
      skip?.method === 'snapshot' && skip.sufficient && Math.floor(skip.revisions / 1e6) === 7,
  );
  expect((await failOverJson(pair)).warnings).toEqual([]);
  await expectServing(pair);
  await pair.members[0]?.stop('SIGKILL');
  pair.members[0]?.start();
  await expectServing(pair);
  expect(await revisionOf(pair)).toBeGreaterThan(7_200_000);
  expect(await resumeWatch(pair, 3_600_000)).toBe('compacted');
});

nightlyTest('large-size').each([
  { version: '3.7', size: 3, hasAuth: true, flags: ['--skip-compaction'], seconds: 3_600 },
])(
  'an outage of $seconds s is skipped at $size members of $version, auth $hasAuth: $flags',
  async ({ size, flags, seconds, ...options }) => {
    await using pair = await startReplicating(size, options);
    await loseBusySource(pair, seconds);
    expect(await failOver(pair, ...flags)).not.toContain('restart all clients');
    await expectServing(pair);
    expect(pair.syncer.output.includes('saving a snapshot of the standby')).toBe(seconds === 3_600);
    await pair.members[0]?.stop('SIGKILL');
    pair.members[0]?.start();
    await expectServing(pair);
    expect(await revisionOf(pair)).toBeGreaterThan(2_000 * seconds);
  },
);

nightlyTest('variant')(
  'the report names the idle watches that a skip cancels despite --skip-compaction',
  async () => {
    await using pair = await startReplicating(1);
    using watches = await watchAll(pair);
    for (let i = 0; i < 12; i += 1) await pair.source.etcdctl(['put', 'b', '1']);
    await pair.source.etcdctl(['compact', '12']);
    await pair.untilEqual();
    await loseBusySource(pair, 3_600);
    // With --skip-compaction, only the skip makes watchers restart.
    for (const flags of [['--dry-run'], []]) {
      const { restarts } = await failOverJson(pair, '--skip-compaction', ...flags);
      expect(restarts).toContainEqual(expect.objectContaining({ kind: 'watchers' }));
    }
    await watches.cancelled();
  },
);

async function loseBusySourceUnderHa(ha: HaInstances): Promise<void> {
  const { pair, instances } = ha;
  await ha.settle();
  await pair.source.etcdctl(['put', 'a', '1']);
  await pair.untilEqual();
  await Promise.all([
    ...instances.map(each => each.kill()),
    pair.source.members[0]?.stop('SIGKILL'),
  ]);
  for (const instance of instances) {
    backdateOutage(instance.dataDir, 3_600);
    ha.start(instance);
  }
  for (const instance of instances) await instance.until(status => status.ha !== undefined);
}

/** Starts a failover, and kills its instance once one member has the snapshot. Returns the other. */
async function loseUploader(ha: HaInstances): Promise<Syncer> {
  const { pair, instances } = ha;
  await loseBusySourceUnderHa(ha);
  await using _first = new Program(['promote', '--accept-loss', ...ha.operatorArgs(instances[0])]);
  const isActive = ({ output }: Syncer): boolean => output.includes('skipping revisions that');
  await until(() => instances.some(isActive), 'the skip');
  const active = required(instances.find(isActive), 'the active instance');
  // A folder in the place of the patch delays the upload.
  const patch = join(active.dataDir, 'snapshot', 'receiving-watch-reset.db');
  mkdirSync(patch);
  await until(() => active.output.includes('could not send snapshot'), 'the upload');
  const stopped = pair.members.slice(1);
  for (const member of stopped) member.signal('SIGSTOP');
  rmdirSync(patch);
  const read = () => pair.ctl(['get', 'a', '--consistency=s', '-w=json']);
  await until(async () => JSON.parse(await read()).header.revision > 7_200_000, 'the snapshot');
  // With an older record, the other instance would repeat the whole step instead.
  const other = active === instances[0] ? instances[1] : instances[0];
  const record = join(other.dataDir, 'standby.json');
  await until(() => readFileSync(record, 'utf8').includes('resetIndex'), 'the shared record');
  await active.kill();
  for (const member of stopped) member.signal('SIGCONT');
  return other;
}

nightlyTest('large-size')('--ha finishes an upload that reached one member', async () => {
  await using ha = await HaInstances.create({ programs, size: 3 });
  const { pair } = ha;
  // The snapshot must not fit into the socket buffers of a stopped member.
  for (let i = 0; i < 10; i += 1) {
    const body = JSON.stringify({ key: btoa(`large${i}`), value: btoa('x'.repeat(1e6)) });
    await fetch(`${pair.source.endpoints[0]}/v3/kv/put`, { method: 'POST', body });
  }
  const successor = await loseUploader(ha);
  const repeated = await ha.run(successor, ['promote', '--accept-loss']);
  expect(repeated.code, repeated.output + ha.logs).toBe(0);
  expect(successor.output).toContain('saving the snapshot of the standby again');
  expect(await pair.ctl(['put', 'b', '2'])).toBe('OK\n');
  expect(await revisionOf(pair)).toBeGreaterThan(7_200_000);
  await untilEqualHashes(pair);
});

nightlyTest('variant')(
  '--standby-only skips an hour of a busy source without a compaction, and logs in for that',
  async () => {
    await using pair = await startReplicating(1, { hasAuth: true });
    await pair.syncer.kill();
    await using command = new Program([
      ...['promote', '--accept-loss', '--standby-only', '--mode=replica', '--skip-compaction'],
      ...['--bump-revision=7200000', `--standby-peers=${pair.members[0]?.peerUrl}`],
      '--dest-user=root:secret',
    ]);
    expect(await command.exited(), command.stderr).toBe(0);
    await pair.ctl(['put', 'b', '2']);
    expect(await revisionOf(pair)).toBeGreaterThan(7_200_000);
    expect(await resumeWatch(pair, 3_600_000, AS_ROOT)).toBe('b');
    // A failback recognizes the skipped revisions by this key.
    expect(await pair.ctl(['get', '__etcd_syncer__/revision', '--rev=3600000'])).not.toBe('');
  },
);
