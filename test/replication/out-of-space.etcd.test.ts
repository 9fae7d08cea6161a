// @module-tag nightly
// @module-tag variant

import { expect, test } from 'vitest';
import type { EtcdCluster } from '../kit/cluster.ts';
import { run, startPair } from './rehearsal-kit.ts';

const FAIL_OVER = ['promote', '--accept-loss'];

async function fill(cluster: EtcdCluster): Promise<never> {
  for (;;) await cluster.etcdctl(['put', 'large'], 'x'.repeat(100_000));
}

async function followRemedy(cluster: EtcdCluster, text: string): Promise<void> {
  expect(text).toMatch(/higher --quota-backend-bytes.*alarm disarm/);
  expect(text).toContain(`\`etcdctl --endpoints=${cluster.endpoints} alarm disarm\``);
  await cluster.members[0]?.stop();
  cluster.members[0]?.start(['--quota-backend-bytes=100000000']);
  const disarm = () => run(cluster, 'alarm disarm');
  await expect.poll(disarm, { timeout: 30_000 }).toBeUndefined();
}

/** Fills both clusters, waits for the status to name the primary's alarm, and loses the primary. */
async function runOutOfSpace(pair: Awaited<ReturnType<typeof startPair>>, flags: string[]) {
  const { source, syncer } = pair;
  await run(source, 'put first 1');
  syncer.start();
  await syncer.caughtUp();
  await expect(fill(source)).rejects.toThrow('space');
  await syncer.until(({ conditions }) => /primary has a NOSPACE/.test(JSON.stringify(conditions)));
  await source.members[0]?.stop('SIGKILL');
  if (flags.includes('--standby-only')) await syncer.kill();
}

// With equal quotas, the size of the last write would decide whether the standby is full.
const startSmall = () =>
  startPair(
    ['--mode=replica'],
    1,
    { flags: ['--quota-backend-bytes=2000000'] },
    { flags: ['--quota-backend-bytes=1000000'] },
  );

for (const flags of [[], ['--standby-only']]) {
  test(`a full replica's failover ${flags} says how to make it writable`, async () => {
    await using pair = await startSmall();
    await runOutOfSpace(pair, flags);
    expect(await pair.command([...FAIL_OVER, ...flags, '--dry-run'])).toContain('NOSPACE');
    const output = await pair.command([...FAIL_OVER, ...flags]);
    expect(output).not.toContain('Switch clients');
    await expect(run(pair.standby, 'put a 1')).rejects.toThrow('space');
    await followRemedy(pair.standby, output);
    await run(pair.standby, 'put a 1');
  });
}
