// @module-tag ci

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { Pair } from '../../kit/pair.ts';
import { Program } from '../../kit/program.ts';
import { both } from '../../replication/bad-input-helpers.ts';

let pair: Pair;

beforeAll(async () => {
  pair = await Pair.start({
    ...both,
    syncerArgs: ['--prefix=/a/', '--exclude-prefix=/a/private/', '--dest-prefix=/copy/'],
  });
  pair.syncer.start();
  await pair.syncer.caughtUp();
});

afterAll(async () => {
  await pair[Symbol.asyncDispose]();
});

interface ProbeResult {
  readonly code: number | null;
  readonly report: Readonly<Record<string, unknown>>;
  readonly stderr: string;
}

function start(...args: string[]): Program {
  return new Program([
    'probe',
    `--source-endpoints=${pair.source.endpoints.join(',')}`,
    `--dest-endpoints=${pair.destination.endpoints.join(',')}`,
    '--prefix=/a/',
    '--exclude-prefix=/a/private/',
    '--dest-prefix=/copy/',
    '--json',
    ...args,
  ]);
}

async function resultOf(program: Program): Promise<ProbeResult> {
  const code = await program.exited();
  const report = program.stdout === '' ? {} : JSON.parse(program.stdout);
  return { code, report, stderr: program.stderr };
}

async function probe(...args: string[]): Promise<ProbeResult> {
  await using program = start(...args);
  return await resultOf(program);
}

/** Lists the probe's keys and all leases. */
async function leftoversAt(cluster: EtcdCluster): Promise<string[]> {
  const keys = await cluster.etcdctl(['get', '', '--from-key', '--keys-only']);
  const leases = await cluster.etcdctl(['lease', 'list']);
  return [
    ...keys.split('\n').filter(key => key.includes('probe')),
    ...leases.split('\n').filter(line => /^[0-9a-f]+$/.test(line)),
  ];
}

async function expectNothingLeft(): Promise<void> {
  expect(await leftoversAt(pair.source)).toEqual([]);
  await expect.poll(() => leftoversAt(pair.destination), { timeout: 30_000 }).toEqual([]);
}

describe('probe', () => {
  test('sends keys through the filter and rename, times them all, and cleans up', async () => {
    const { code, report, stderr } = await probe('--count=40', '--interval=2ms');
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
    expect(report).toMatchObject({ sent: 40, visible: 40, not_visible: 0, clean: true });
    const { lag_seconds: lag, write_seconds: write } = report as {
      lag_seconds: Record<string, number>;
      write_seconds: Record<string, number>;
    };
    for (const found of [lag, write]) {
      expect(found.p50).toBeGreaterThan(0);
      expect(found.p99).toBeGreaterThanOrEqual(found.p50 ?? 0);
      expect(found.max).toBeGreaterThanOrEqual(found.p99 ?? 0);
    }
    await expectNothingLeft();
  });

  nightlyTest('variant')(
    'stops after --duration even with no interval between writes',
    async () => {
      const { code, report } = await probe('--interval=0', '--duration=1s');
      expect(code).toBe(0);
      expect(report.visible).toBe(report.sent);
    },
  );

  test.each(['/b/', '/a/private/', '__etcd_syncer__/'])(
    'refuses to write under %s, which is not replicated',
    async prefix => {
      const { code, stderr } = await probe(`--probe-prefix=${prefix}`);
      expect(code).toBe(2);
      expect(stderr).toContain('CONFIG_INVALID');
      expect(await leftoversAt(pair.source)).toEqual([]);
    },
  );

  nightlyTest('variant')('reports partial results and cleans up after a signal', async () => {
    await using program = start('--duration=1h', '--interval=5ms');
    const watch = async () => (await leftoversAt(pair.source)).length;
    await expect.poll(watch, { timeout: 30_000 }).toBeGreaterThan(5);
    await program.kill('SIGINT');
    const { report } = await resultOf(program);
    expect(report.sent).toBeGreaterThan(4);
    expect(report.clean).toBe(true);
    await expectNothingLeft();
  });

  test('attaches its keys to a lease, so they expire if it is killed', async () => {
    await using program = start('--duration=1h', '--interval=20ms');
    const keys = async () => (await leftoversAt(pair.source)).length;
    await expect.poll(keys, { timeout: 30_000 }).toBeGreaterThan(2);
    await program.kill('SIGKILL');
    const leases = (await leftoversAt(pair.source)).filter(line => /^[0-9a-f]+$/.test(line));
    expect(leases).toHaveLength(1);
    const shown = await pair.source.etcdctl(['lease', 'timetolive', leases[0] ?? '', '--keys']);
    expect(shown).toMatch(/remaining\([1-9]\d*s\).*probe/);
    await pair.source.etcdctl(['lease', 'revoke', leases[0] ?? '']);
    await expectNothingLeft();
  });

  nightlyTest('variant')('counts keys that do not arrive and exits with 1', async () => {
    await pair.syncer.kill('SIGTERM');
    await using program = start('--count=5', '--interval=1ms', '--wait=300ms');
    // The probe also waits for its keys to leave the destination, which never had them.
    const { code, report } = await resultOf(program);
    expect(code).toBe(1);
    expect(report).toMatchObject({ sent: 5, visible: 0, not_visible: 5 });
    expect(await leftoversAt(pair.source)).toEqual([]);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await expectNothingLeft();
  });

  nightlyTest('variant')(
    'fails with SOURCE_UNREACHABLE if the source does not respond',
    async () => {
      await using program = new Program([
        'probe',
        '--source-endpoints=127.0.0.1:1',
        `--dest-endpoints=${pair.destination.endpoints.join(',')}`,
      ]);
      const { code, stderr } = await resultOf(program);
      expect(code).toBe(3);
      expect(stderr).toContain('SOURCE_UNREACHABLE');
    },
  );
});
