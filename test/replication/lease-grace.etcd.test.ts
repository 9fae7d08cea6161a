// @module-tag nightly
// @module-tag variant

import { expect, test } from 'vitest';
import type { PromotionStatus } from '../../src/promotion/types.ts';
import { binariesFor } from '../kit/binaries.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Providers } from '../kit/providers.ts';
import { until } from '../kit/until.ts';
import { run, startPair } from './rehearsal-kit.ts';

type Pair = Awaited<ReturnType<typeof startPair>>;

const FAIL_OVER = ['promote', '--accept-loss'];
const graceOf = (seconds: number) => [
  `--lease-grace=${seconds}`,
  '--lease-grace-prefix=svc/0',
  '--lease-grace-prefix=svc/1',
];

async function keysAt(cluster: EtcdCluster, prefix = 'svc/'): Promise<string> {
  const keys = await cluster.etcdctl(['get', prefix, '--prefix', '--keys-only']);
  return keys.match(/\S+/g)?.join() ?? '';
}

/** Replicates two registrations, and svc/2, which stands for a lock. Then the source is lost. */
async function loseSource(pair: Pair, ttl: number) {
  using providers = await Providers.register(pair.source, { count: 3, ttl });
  pair.syncer.start();
  await pair.syncer.caughtUp();
  await Promise.all(pair.source.members.map(member => member.stop('SIGKILL')));
  return [0, 1, 2].map(n => providers.leaseOf(n));
}

/** The lock expires first, and only then does the owner of svc/0 arrive. */
async function expectGrace(pair: Pair, leases: string[], ttl: number) {
  const { standby } = pair;
  const program = pair.start([...FAIL_OVER, ...graceOf(ttl + 2), '--json']);
  await until(() => program.stderr.includes('Switch clients'), 'the promotion');
  await until(async () => !(await keysAt(standby)).includes('svc/2'), 'the lock to expire');
  expect(await keysAt(standby), program.stderr + pair.syncer.output).toBe('svc/0,svc/1');
  expect(await keysAt(standby, '__')).toContain('primary');
  await until(async () => {
    await run(standby, `lease keep-alive --once ${leases[0]}`);
    return program.stdout !== '';
  }, 'the report');
  expect(await program.exited()).toBe(0);
  const report: PromotionStatus = JSON.parse(program.stdout);
  expect(report.leases).toMatchObject({ watched: 3, alive: 1, revoked: 2 });
  expect(report.unrenewed_leases).toEqual(
    [2, 1].map(n => ({ id: leases[n], ttl, keys: [`svc/${n}`], more_keys: false })),
  );
  expect(program.stderr).toContain('keeping 2 leases alive');
  expect(program.stderr + program.stdout).not.toMatch(/DEST_REVISION_LOW|longer TTL/);
  expect(await keysAt(standby, '__')).not.toMatch(/ttls|unbound/);
}

test("a replica's registrations get the grace, and its locks do not", async () => {
  await using pair = await startPair(['--mode=replica']);
  await expectGrace(pair, await loseSource(pair, 5), 5);
});

test('--standby-only names the restarts during the grace, and later does not doubt its prefixes', async () => {
  await using pair = await startPair(['--mode=replica']);
  await loseSource(pair, 10);
  await pair.syncer.kill();
  await using program = pair.start([...FAIL_OVER, '--standby-only', ...graceOf(5)]);
  await until(() => /restart: .*Switch clients/s.test(program.stdout), 'the restarts');
  expect(await keysAt(pair.standby)).toContain('svc/0,svc/1');
  expect(await program.exited()).toBe(0);
  const report = program.stdout + program.stderr;
  expect(report).toContain('not renewed');
  expect(report).not.toContain('no registration is known');
});

nightlyTest('large-size').for(['3.5', '3.7'] as const)(
  'the grace covers three members of %s, one of which hangs',
  async version => {
    const cluster = { programs: await binariesFor(version), size: 3 };
    await using pair = await startPair(['--mode=replica'], 1, cluster);
    const leases = await loseSource(pair, 10);
    pair.standby.members[2]?.signal('SIGSTOP');
    await expectGrace(pair, leases, 10);
  },
);
