// @module-tag ci
// @module-tag data-safety

import { chmodSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { describe, expect, test } from 'vitest';
import { EtcdCluster } from '../kit/cluster.ts';
import { Pair } from '../kit/pair.ts';
import { freePort } from '../kit/ports.ts';
import { Program } from '../kit/program.ts';
import { makePromotable, memberId } from '../kit/promoted-learner.ts';
import { SmallDisk } from '../kit/small-disk.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { both, expectReported, expectStop, release, waitForValue } from './bad-input-helpers.ts';

describe('the data directory', () => {
  test('stops with SOURCE_CLUSTER_MISMATCH if it belongs to another source, and changes nothing', async () => {
    await using first = await Pair.start(both);
    await using other = await Pair.start(both);
    first.syncer.start();
    await first.source.etcdctl(['put', 'a', 'b']);
    await waitForValue(first.destination, 'a', 'b');
    expect(await first.syncer.kill('SIGTERM')).toBe(0);
    const { dataDir } = first.syncer;
    // Opening the log and state files modifies them, so compare their contents instead.
    const readStored = async (): Promise<string> => {
      await using dump = new Program(['log', 'dump', `--data-dir=${dataDir}`]);
      expect(await dump.exited(), dump.stderr).toBe(0);
      return readFileSync(join(dataDir, 'identity.json'), 'utf8') + dump.stdout;
    };
    const before = await readStored();
    expect(before).toContain('put');
    await using wrong = await Syncer.create([
      `--source-endpoints=${other.source.endpoints.join(',')}`,
      `--dest-endpoints=${other.destination.endpoints.join(',')}`,
      `--initial-advertise-peer-urls=${other.syncer.peerUrl}`,
      `--data-dir=${first.syncer.dataDir}`,
    ]);
    wrong.start();
    await expectStop(wrong, 'SOURCE_CLUSTER_MISMATCH');
    expect(await readStored()).toBe(before);
    expect(await other.destination.etcdctl(['get', '', '--prefix'])).toBe('');
    first.syncer.start();
    await first.source.etcdctl(['put', 'a', 'c']);
    await waitForValue(first.destination, 'a', 'c');
  });

  test.each([
    { what: 'alone', flags: [] },
    { what: 'with --ha', flags: ['--ha', '--http-token-file=TOKEN'] },
  ])('adds no learner to another source despite --join ($what)', async ({ flags }) => {
    await using first = await Pair.start(both);
    await using other = await EtcdCluster.start({ programs: release });
    const { syncer } = first;
    syncer.start();
    await syncer.caughtUp();
    await syncer.kill('SIGTERM');
    const token = join(syncer.dataDir, 'token');
    writeFileSync(token, 'token-of-more-than-sixteen-bytes', { mode: 0o600 });
    syncer.start([
      `--source-endpoints=${other.endpoints.join(',')}`,
      '--join',
      ...flags.map(flag => flag.replace('TOKEN', token)),
    ]);
    await expectStop(syncer, 'SOURCE_CLUSTER_MISMATCH');
    expect(await other.etcdctl(['member', 'list'])).not.toContain(syncer.peerUrl);
  });

  test('stops with DATA_DIR if it is a file', async () => {
    await using syncer = await createUnconnected();
    rmSync(syncer.dataDir, { recursive: true });
    writeFileSync(syncer.dataDir, 'not a directory');
    syncer.start();
    await expectStop(syncer, 'DATA_DIR');
    expect(syncer.output).toContain(syncer.dataDir);
  });

  test('stops with DATA_DIR if it is read-only, and starts once it is writable', async () => {
    await using pair = await Pair.start({ ...both, syncerOptions: { launcher: unprivileged() } });
    chmodSync(pair.syncer.dataDir, 0o555);
    pair.syncer.start();
    await expectStop(pair.syncer, 'DATA_DIR');
    chmodSync(pair.syncer.dataDir, 0o777);
    pair.syncer.start();
    await pair.syncer.caughtUp();
  });

  test('is accessible only to its owner', async () => {
    await using pair = await Pair.start(both);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await putMany(pair, 10);
    await waitForValue(pair.destination, 'k9', 'v9');
    const names = readdirSync(pair.syncer.dataDir, { recursive: true, encoding: 'utf8' });
    expect(names).toContain('state/0/data.mdb');
    const readable = names.filter(name => {
      const found = statSync(join(pair.syncer.dataDir, name), { throwIfNoEntry: false });
      return found?.isFile() && (found.mode & 0o077) !== 0;
    });
    expect(readable).toEqual([]);
  });

  test('stops with DATA_DIR for an invalid identity file, and with LOG_FORMAT for a foreign log', async () => {
    await using pair = await Pair.start(both);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    expect(await pair.syncer.kill('SIGTERM')).toBe(0);
    const segment = firstSegment(pair.syncer.dataDir);
    const file = await open(segment, 'r+');
    await file.write(Buffer.from('somebody'), 0, 8, 0);
    await file.close();
    pair.syncer.start();
    await expectStop(pair.syncer, 'LOG_FORMAT');
    writeFileSync(join(pair.syncer.dataDir, 'identity.json'), '{}');
    pair.syncer.output = '';
    pair.syncer.start();
    await expectStop(pair.syncer, 'DATA_DIR');
  });
});

test('stops with LISTEN_FAILED or HTTP_LISTEN if a port is in use, and starts once it is free', async () => {
  await using pair = await Pair.start(both);
  const holder = createServer();
  const port = await freePort();
  await new Promise<void>(resolve => holder.listen(port, '127.0.0.1', () => resolve()));
  for (const [flag, code] of [
    [`--listen-peer-urls=http://127.0.0.1:${port}`, 'LISTEN_FAILED'],
    [`--http-listen=127.0.0.1:${port}`, 'HTTP_LISTEN'],
  ] as const) {
    pair.syncer.output = '';
    pair.syncer.start([flag, `--initial-advertise-peer-urls=${pair.syncer.peerUrl}`]);
    await expectStop(pair.syncer, code);
  }
  await new Promise<void>(resolve => holder.close(() => resolve()));
  pair.syncer.start();
  await pair.syncer.caughtUp();
});

describe('damage', () => {
  test('a zeroed, truncated or overwritten state stops with STATE_DAMAGED, and leaves the destination unchanged', async () => {
    await using pair = await Pair.start(both);
    pair.syncer.start();
    await putMany(pair, 200);
    await waitForValue(pair.destination, 'k199', 'v199');
    expect(await pair.syncer.kill('SIGTERM')).toBe(0);
    const intact = readFileSync(stateFile(pair.syncer.dataDir));
    const before = await pair.destination.etcdctl(['get', '', '--prefix', '-w', 'json']);
    for (const how of ['emptied of its format', 'cut short', 'overwritten']) {
      writeFileSync(stateFile(pair.syncer.dataDir), intact);
      await damageState(pair.syncer.dataDir, how);
      pair.syncer.output = '';
      pair.syncer.start();
      await expectStop(pair.syncer, 'STATE_DAMAGED');
      expect(await pair.destination.etcdctl(['get', '', '--prefix', '-w', 'json'])).toBe(before);
    }
  });
});

describe('running out of space', () => {
  test('a full disk pauses replication, which resumes without loss once there is space', {
    tags: ['tmpfs'],
  }, async () => {
    using disk = SmallDisk.mount(8);
    await using pair = await Pair.start({ ...both, syncerOptions: { dataDir: disk.dataDir } });
    pair.syncer.start();
    await pair.syncer.caughtUp();
    // With the destination down, all entries accumulate in the log.
    await pair.destination.members[0]?.stop();
    await putLarge(pair, 12);
    await pair.syncer.until(({ verdict }) => /(LOG|STATE)_WRITE/.test(verdict?.code ?? ''));
    expect(pair.syncer.output).toContain('ENOSPC');
    // No entry may have been acknowledged to the leader unless it is on disk.
    pair.destination.members[0]?.start();
    await pair.destination.ready();
    disk.resize(128);
    await pair.syncer.caughtUp();
    expect(pair.syncer.output).not.toContain('LOG_LOST');
    expect(await pair.settledDifferences()).toEqual([]);
  });

  test('a learner that was promoted to voter removes itself even when the disk is full', {
    tags: ['tmpfs'],
  }, async () => {
    using disk = SmallDisk.mount(8);
    const syncerOptions = { dataDir: disk.dataDir };
    await using pair = await Pair.start({ ...both, sourceSize: 3, syncerOptions });
    const { source, syncer } = pair;
    syncer.start();
    await makePromotable(pair);
    await syncer.kill('SIGKILL');
    await source.etcdctl(['member', 'promote', await memberId(pair)]);
    await pair.destination.members[0]?.stop();
    await putLarge(pair, 12);
    // So small that the first append fills it, since the source may remove the member soon
    // afterwards.
    disk.resize(1);
    syncer.start();
    const isGone = async () => !(await source.etcdctl(['member', 'list'])).includes(syncer.peerUrl);
    await until(isGone, 'the queried member to apply the removal');
    // If the disk filled before the removal, the process is waiting for space.
    disk.resize(128);
    expect(await syncer.exited(), syncer.output.slice(-2_000)).toBe(3);
    expect(syncer.output).toMatch(/ENOSPC|has removed itself/);
  });

  test('reaching --log-max-size reports LOG_FULL, does not slow the source, and clears when the destination is back', async () => {
    await using pair = await Pair.start({ ...both, syncerArgs: ['--log-max-size=2MiB'] });
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await pair.destination.members[0]?.stop();
    await putLarge(pair, 9);
    await expectReported(pair.syncer, 'LOG_FULL');
    // These entries are dropped. That costs the source nothing, since no member waits for a
    // learner.
    await putLarge(pair, 3);
    expect((await pair.syncer.status()).log_bytes).toBeLessThan(4 * 1024 * 1024);
    // The leader does not resend them with every heartbeat either.
    const dropped = await metric(pair, 'log_dropped_appends_total');
    const received = await metric(pair, 'peer_received_bytes_total');
    const hasMoreAppends = async () =>
      (await metric(pair, 'log_dropped_appends_total')) >= dropped + 20;
    await until(hasMoreAppends, 'twenty more appends');
    expect((await metric(pair, 'peer_received_bytes_total')) - received).toBeLessThan(1024 * 1024);
    pair.destination.members[0]?.start();
    await pair.destination.ready();
    expect(await pair.settledDifferences()).toEqual([]);
    await pair.syncer.caughtUp();
  });
});

/** Creates an instance whose source and destination are unreachable. */
async function createUnconnected(): Promise<Syncer> {
  return await Syncer.create([
    '--source-peers=http://127.0.0.1:1',
    '--dest-endpoints=http://127.0.0.1:1',
  ]);
}

/** Returns a launcher that runs as the user `nobody`, because root ignores file permissions. */
function unprivileged(): string[] {
  return process.getuid?.() === 0
    ? ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups']
    : [];
}

function firstSegment(dataDir: string): string {
  const folder = join(dataDir, 'log');
  const [name] = readdirSync(folder).sort();
  if (name === undefined) throw new Error('there is no log');
  return join(folder, name);
}

function stateFile(dataDir: string): string {
  return join(dataDir, 'state', '0', 'data.mdb');
}

async function damageState(dataDir: string, how: string): Promise<void> {
  const path = stateFile(dataDir);
  const { size } = statSync(path);
  const file = await open(path, 'r+');
  if (how === 'overwritten') await file.write(Buffer.alloc(size, 0xa5), 0, size, 0);
  else if (how === 'cut short') await file.truncate(Math.floor(size / 2 / 4096) * 4096);
  else await file.write(Buffer.alloc(8192), 0, 8192, 0);
  await file.close();
}

/** Puts the keys k0, k1, ... with the values v0, v1, ... */
async function putMany({ source }: Pair, count: number): Promise<void> {
  const client = new Etcd3({ hosts: source.endpoints });
  try {
    for (let i = 0; i < count; i += 1) await client.put(`k${i}`).value(`v${i}`);
  } finally {
    client.close();
  }
}

/** Puts 1 MiB values, cycling through three keys. */
async function putLarge({ source }: Pair, count: number): Promise<void> {
  const client = new Etcd3({ hosts: source.endpoints });
  try {
    for (let i = 0; i < count; i += 1) {
      await client.put(`large${i % 3}`).value(`v${i}`.padEnd(1024 * 1024, 'x'));
    }
  } finally {
    client.close();
  }
}

async function metric({ syncer }: Pair, name: string): Promise<number> {
  const found = new RegExp(`^etcd_syncer_${name} (.+)$`, 'm').exec(await syncer.get('/metrics'));
  return Number(found?.[1]);
}
