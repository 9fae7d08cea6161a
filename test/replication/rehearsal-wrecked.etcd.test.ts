// @module-tag ci
// @module-tag data-safety

import { readdirSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { readContents, settledDifferences } from '../kit/compare.ts';
import { firstRelease, nightlyTest } from '../kit/nightly.ts';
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

describe('after the test has wrecked the standby', () => {
  test('a failover works with the service stopped, under --ha', async () => {
    await using mirror = await startPair(['--ha'], 1, SMALL);
    const { source, standby, syncer, command } = mirror;
    await rehearse(mirror);
    const expected = await readContents(source.endpoints);
    await overwriteAll(standby);
    await run(
      standby,
      'user add tester:pw',
      `member add extra --learner --peer-urls=http://127.0.0.1:${await freePortRange(1)}`,
    );
    await fillQuota(standby, 'load/');
    await source.members[0]?.stop('SIGKILL');
    await syncer.kill();

    expect(await command([...FAIL_OVER, '--dry-run'])).toContain('defragmented');
    expect(await hasMarker(standby)).toBe(true);
    await command(FAIL_OVER);
    expect(await readContents(standby.endpoints)).toEqual(expected);
    expect(await standby.etcdctl(['user', 'list'])).toBe('');
    expect(await hasMarker(standby)).toBe(false);
    expect(copiesOf(mirror)).toHaveLength(1);
    await run(standby, 'put new 1');
  });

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

  nightlyTest('variant')("another writer's keys are left to the operator", async () => {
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

  nightlyTest('variant')('a refused --standby-only frees nothing', async () => {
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

  nightlyTest('variant')('--standby-only ignores an overwritten leader key', async () => {
    await using mirror = await startPair(['--ha', '--ha-lease-ttl=60s'], 1, SMALL);
    await rehearse(mirror);
    await mirror.syncer.kill();
    await overwriteAll(mirror.standby);
    await fillQuota(mirror.standby, 'load/');
    await mirror.command([...FAIL_OVER, '--standby-only', '--accept-incomplete']);
    await run(mirror.standby, 'put new 1');
  });

  nightlyTest('variant')(
    "--standby-only names the test's user, and a returning service finds the writes since",
    async () => {
      await using mirror = await startPair(['--after-promote']);
      const { standby, syncer, command } = mirror;
      await rehearse(mirror);
      await run(standby, 'user add tester:pw');
      await syncer.kill();
      const args = [...FAIL_OVER, '--standby-only', '--accept-incomplete'];
      expect(await command([...args, '--dry-run'])).toContain('user "tester"');
      await command(args);
      await run(standby, 'put real 1');
      syncer.start();
      await syncer.until(({ old_source }) => !!old_source?.promoted_undated_write_before);
      expect(await command(UNDO, 2)).toContain('etcd-syncer failback');
    },
  );
});
