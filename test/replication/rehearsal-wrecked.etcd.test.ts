// @module-tag ci
// @module-tag data-safety

import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { startRepeating } from '../../src/base/util/pause.ts';
import { binariesFor } from '../kit/binaries.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { readContents, settledDifferences } from '../kit/compare.ts';
import { firstRelease } from '../kit/nightly.ts';
import { freePortRange } from '../kit/ports.ts';
import { Program } from '../kit/program.ts';
import {
  isRehearsing,
  REHEARSE,
  revisionOf,
  run,
  startPair,
  UNDO,
  untilReceived,
} from './rehearsal-kit.ts';

type Mirror = Awaited<ReturnType<typeof startPair>>;

const FAIL_OVER = ['promote', '--accept-loss'];
const SMALL = { flags: ['--quota-backend-bytes=6000000'] };

/** Starts a rehearsal with a backlog. */
async function rehearse({ source, syncer, command }: Mirror): Promise<void> {
  await run(source, 'put app/a source', 'put app/b source');
  syncer.start();
  await syncer.caughtUp();
  await command(REHEARSE);
  await syncer.until(isRehearsing);
  await run(source, 'put app/late source');
  await untilReceived(syncer, source);
}

async function fillQuota(standby: EtcdCluster, prefix: string, bytes = 1e6): Promise<void> {
  const fill = async (): Promise<void> => {
    for (let i = 0; i < 100; i += 1) await standby.etcdctl(['put', prefix + i], 'x'.repeat(bytes));
  };
  await expect(fill()).rejects.toThrow('space exceeded');
}

async function deleteAll(standby: EtcdCluster): Promise<void> {
  await standby.etcdctl(['del', '', '--prefix']);
  await run(standby, `compact ${await revisionOf(standby)}`);
}

async function overwriteAll(standby: EtcdCluster): Promise<void> {
  const keys = await standby.etcdctl(['get', '', '--prefix', '--keys-only']);
  for (const key of keys.trim().split(/\n+/)) await run(standby, `put ${key} test`);
}

async function leasesOf(standby: EtcdCluster): Promise<string[]> {
  return (await standby.etcdctl(['lease', 'list'])).trim().split('\n').slice(1);
}

async function hasMarker(standby: EtcdCluster): Promise<boolean> {
  const times = (await leasesOf(standby)).map(id => standby.etcdctl(['lease', 'timetolive', id]));
  return (await Promise.all(times)).some(text => /TTL\(\d{10}s/.test(text));
}

async function untilAnswer({ syncer }: Mirror, answer: 'yes' | 'no'): Promise<void> {
  await syncer.until(({ failover }) => failover?.answer === answer);
}

function copiesOf({ syncer }: Mirror): string[] {
  return readdirSync(syncer.dataDir).filter(name => name.startsWith('failback-'));
}

async function failOverWrecked(
  service: string,
  wreck: (standby: EtcdCluster) => Promise<void>,
  flags: readonly string[] = [],
): Promise<void> {
  await using mirror = await startPair(flags, 1, SMALL);
  const { source, standby, syncer, command } = mirror;
  await rehearse(mirror);
  const expected = await readContents(source.endpoints);
  await wreck(standby);
  await run(
    standby,
    'user add tester:pw',
    `member add extra --learner --peer-urls=http://127.0.0.1:${await freePortRange(1)}`,
  );
  await fillQuota(standby, 'load/');
  await source.members[0]?.stop('SIGKILL');
  if (service !== 'running') await syncer.kill();
  if (service !== 'stopped') await untilAnswer(mirror, 'yes');

  expect(await command([...FAIL_OVER, '--dry-run'])).toContain('defragmented');
  expect(await hasMarker(standby)).toBe(true);
  await command(FAIL_OVER);
  expect(await readContents(standby.endpoints)).toEqual(expected);
  expect(await standby.etcdctl(['user', 'list'])).toBe('');
  expect(await hasMarker(standby)).toBe(false);
  expect(copiesOf(mirror)).toHaveLength(1);
  await run(standby, 'put new 1');
}

describe('after the test has wrecked the standby', () => {
  test("a failover has the source's data", () => failOverWrecked('running', deleteAll));

  test('a failover works with the service stopped, under --ha', () =>
    failOverWrecked('stopped', overwriteAll, ['--ha']));

  test.each(firstRelease(['3.6', '3.4']))(
    'an undo frees all three members of %s',
    async version => {
      const programs = await binariesFor(version);
      await using mirror = await startPair([], 1, { ...SMALL, programs, size: 3 });
      const { source, standby, json } = mirror;
      await rehearse(mirror);
      await overwriteAll(standby);
      await fillQuota(standby, 'load/');
      const { outcome, pending, saved } = await json(UNDO);
      expect({ outcome, pending }).toEqual({ outcome: 'undone' });
      expect(saved.changes).toBeGreaterThan(1);
      expect(await settledDifferences(source, standby)).toEqual([]);
      expect(await standby.etcdctl(['alarm', 'list'])).toBe('');
    },
  );

  test.each([{ args: FAIL_OVER }])(
    'without keys and leases, $args needs the cluster ID',
    async ({ args }) => {
      await using mirror = await startPair();
      const { standby, start, command } = mirror;
      await rehearse(mirror);
      await deleteAll(standby);
      for (const id of await leasesOf(standby)) await run(standby, `lease revoke ${id}`);
      await untilAnswer(mirror, 'no');
      const dryRun = await command([...FAIL_OVER, '--dry-run'], 3);
      const [confirmation = 'a flag'] = /--cluster-id=\w+/.exec(dryRun) ?? [];
      for (const refused of [args, [...args, '--cluster-id=1']]) {
        const program = start(refused);
        expect(await program.exited()).not.toBe(0);
        expect(program.stdout + program.stderr).toContain(confirmation);
      }
      expect(await standby.etcdctl(['get', '', '--prefix'])).toBe('');
      await command([...args, confirmation]);
      expect(await standby.etcdctl(['get', 'app/late'])).toContain('source');
    },
  );

  test('a checkpoint from before the rehearsal does not end it', async () => {
    await using mirror = await startPair();
    const { source, standby, syncer, command } = mirror;
    await run(source, 'put a source');
    syncer.start();
    await syncer.caughtUp();
    const [key = '', value] = (await standby.etcdctl(['get', '--prefix', '__etcd'])).split('\n');
    await command(REHEARSE);
    await run(standby, 'put a test');
    await standby.etcdctl(['put', key], value);
    expect(await mirror.json([...UNDO, '--dry-run'])).toMatchObject({ plan: { rehearsal: true } });
    await command(FAIL_OVER);
    expect(await standby.etcdctl(['get', 'a'])).toBe('a\nsource\n');
  });

  test("another writer's keys are left to the operator", async () => {
    await using mirror = await startPair(['--prefix=app/'], 1, SMALL);
    const { standby, command } = mirror;
    await rehearse(mirror);
    await fillQuota(standby, 'tenant/', 1e5);
    await untilAnswer(mirror, 'no');
    for (const args of [UNDO, [...FAIL_OVER, '--dry-run'], FAIL_OVER])
      expect(await command(args, 3)).toContain('alarm disarm');
    expect(copiesOf(mirror)).toEqual([]);

    await run(standby, 'del tenant/1 tenant0');
    await untilAnswer(mirror, 'yes');
    await command(FAIL_OVER);
    const keys = await standby.etcdctl(['get', 'a', '--from-key', '--keys-only']);
    expect(keys.trim().split(/\n+/)).toEqual(['app/a', 'app/b', 'app/late', 'tenant/0']);
  });

  test.each([
    { args: UNDO, flags: ['--ha'] },
    { args: FAIL_OVER, flags: [] },
  ])(
    '$args accepts a rebuilt standby by its new ID',
    async ({ args, flags }) => {
      await using mirror = await startPair(flags);
      const { source, standby, syncer, command } = mirror;
      await rehearse(mirror);
      const expected = await readContents(source.endpoints);
      for (const member of standby.members) {
        await member.stop('SIGKILL');
        rmSync(member.dataDir, { recursive: true });
        member.start(['--initial-cluster-token=rebuilt']);
      }
      await standby.ready();
      await run(standby, 'put own test');
      if (args === FAIL_OVER) await source.members[0]?.stop('SIGKILL');

      const refusal = await command(args, args === UNDO ? 2 : 3);
      expect(refusal).toContain('now lead to cluster');
      expect(refusal).not.toContain('replication continues');
      const output = await command([...args, /--cluster-id=\w+/.exec(refusal)?.[0] ?? '']);
      expect(await readContents(standby.endpoints)).toEqual(expected);
      if (args === FAIL_OVER) return;
      expect(output).toMatch(/Restart its readers.*Saved 1 change.*--confirm-cleanup/s);
      expect(await standby.etcdctl(['get', '--prefix', '__etcd_syncer__/'])).toContain('peer_urls');
      await syncer.kill();
      syncer.start();
      await run(source, 'put app/later source');
      await syncer.caughtUp();
    },
    180_000,
  );

  test('commands name the rehearsal, and its running test', async () => {
    await using mirror = await startPair();
    const { source, standby, syncer, command } = mirror;
    await rehearse(mirror);
    const revision = await revisionOf(source);
    for (const args of [['probe'], ['check'], ['check', '--repair']]) {
      await using program = new Program([...args, `--data-dir=${syncer.dataDir}`]);
      expect(await program.exited()).toBe(3);
      expect(program.stderr).toContain('rehearse --end');
      expect(program.stderr.includes('REPAIR_NOT_NOW')).toBe(args.includes('--repair'));
    }
    expect(await revisionOf(source)).toBe(revision);
    await using _test = startRepeating(() => run(standby, 'put own test'), 0);
    expect(await command([...UNDO, '--dry-run'])).toContain('still receiving writes ("own")');
  });

  test('an unreadable record does not hide a rehearsal whose checkpoint is deleted', async () => {
    await using mirror = await startPair();
    const { source, standby, syncer } = mirror;
    await rehearse(mirror);
    await run(source, 'put app/mistake source');
    const revision = await revisionOf(source);
    await syncer.kill();
    await standby.etcdctl(['del', '', '--prefix']);
    writeFileSync(join(syncer.dataDir, 'mirror-rehearsal.json'), '{');
    const config = join(syncer.dataDir, 'pair.yaml');
    const options = { 'source-endpoints': source.endpoints, 'dest-endpoints': standby.endpoints };
    writeFileSync(config, JSON.stringify(options));
    const pair = [`--config=${config}`, `--data-dir=${syncer.dataDir}`];
    for (const args of [['probe'], ['check', '--repair']]) {
      await using program = new Program([...args, ...pair]);
      expect(await program.exited()).not.toBe(0);
      expect(program.stderr).toMatch(/in a rehearsal: .*mirror-rehearsal.json/);
    }
    expect(await revisionOf(source)).toBe(revision);
    await using undo = new Program(['undo', '--from-cluster', `--revisions=${revision}`, ...pair]);
    expect(await undo.exited(), undo.stderr).toBe(0);
    expect(undo.stdout).toContain(`, the primary, at ${source.endpoints}`);
  });

  test('a refused --standby-only frees nothing', async () => {
    await using mirror = await startPair([], 1, SMALL);
    const { standby, syncer, command } = mirror;
    const args = [...FAIL_OVER, '--standby-only', '--accept-incomplete'];
    await rehearse(mirror);
    await fillQuota(standby, 'load/');
    const revision = await revisionOf(standby);
    const elsewhere = [
      `--dest-endpoints=${standby.endpoints}`,
      `--data-dir=${syncer.dataDir}/none`,
    ];
    await using remote = new Program([...args, ...elsewhere]);
    expect(await remote.exited()).toBe(3);
    expect(remote.stdout + remote.stderr).toContain('PROMOTE_STANDBY_SERVED');
    expect(await command([...args, '--dry-run'], 3)).toMatch(
      new RegExp(`PROMOTE_STANDBY_SERVED.*${syncer.dataDir}`),
    );
    expect(await revisionOf(standby)).toBe(revision);
    expect(await standby.etcdctl(['alarm', 'list'])).toContain('NOSPACE');
    await syncer.kill();
    expect(await command(args)).toContain('were deleted');
  });

  test('--standby-only ignores an overwritten leader key', async () => {
    await using mirror = await startPair(['--ha', '--ha-lease-ttl=60s'], 1, SMALL);
    await rehearse(mirror);
    await mirror.syncer.kill();
    await overwriteAll(mirror.standby);
    await fillQuota(mirror.standby, 'load/');
    await mirror.command([...FAIL_OVER, '--standby-only', '--accept-incomplete']);
    await run(mirror.standby, 'put new 1');
  });

  test('a returning service finds the writes since --standby-only', async () => {
    await using mirror = await startPair(['--after-promote']);
    const { standby, syncer, command } = mirror;
    await rehearse(mirror);
    await syncer.kill();
    await command([...FAIL_OVER, '--standby-only', '--accept-incomplete']);
    await run(standby, 'put real 1');
    syncer.start();
    await syncer.until(({ old_source }) => !!old_source?.promoted_undated_write_before);
    expect(await command(UNDO, 2)).toContain('etcd-syncer failback');
  });

  test('an old data directory cannot discard what --standby-only has promoted', async () => {
    await using mirror = await startPair();
    const { standby, syncer, command } = mirror;
    await rehearse(mirror);
    await syncer.kill();
    await command([...FAIL_OVER, '--standby-only', '--accept-incomplete']);
    await run(standby, 'put app/a production', 'del --prefix __etcd_syncer__/');
    expect(await mirror.json([...UNDO, '--dry-run'])).toMatchObject({ plan: { unproven: true } });
    expect(await command(UNDO, 2)).toContain('--cluster-id=');
    expect(await command(FAIL_OVER, 3)).toMatch(/PROMOTE_UNDER_WAY.*--cluster-id=/);
    expect(await standby.etcdctl(['get', 'app/a'])).toContain('production');
  });
});
