// @module-tag ci
// @module-tag data-safety
import { rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { inParallel } from '../../src/base/util/in-parallel.ts';
import type { Restart } from '../../src/promotion/restarts.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { until } from '../kit/until.ts';
import { REHEARSE, revisionOf, run, startPair, UNDO } from './rehearsal-kit.ts';

const PASSWORD = 'root-password';
const FAIL_OVER = ['promote', '--accept-loss', '--leases-in-background'];
const STANDBY_ONLY = ['promote', '--accept-loss', '--standby-only'];
const REPLICA = '--mode=replica';

type Pair = Awaited<ReturnType<typeof startPair>>;

async function post(
  cluster: EtcdCluster,
  path: string,
  body: object,
  token?: string,
): Promise<Record<string, string>> {
  const response = await fetch(`${cluster.endpoints[0]}/v3/${path}`, {
    method: 'POST',
    headers: token === undefined ? {} : { authorization: token },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(30_000),
  });
  return (await response.json()) as Record<string, string>;
}

/** Adds raft entries without revisions, and then returns a new token. */
async function logIn(cluster: EtcdCluster, entries = 0): Promise<string> {
  const { token = '' } = await post(cluster, 'auth/authenticate', {
    name: 'root',
    password: PASSWORD,
  });
  if (entries === 0) return token;
  await inParallel(Array.from({ length: entries }), 16, async () => {
    await post(cluster, 'kv/deleterange', { key: btoa('none') }, token);
  });
  return await logIn(cluster);
}

async function expectRejected(cluster: EtcdCluster, token: string): Promise<void> {
  const { message } = await post(cluster, 'kv/range', { key: btoa('a') }, token);
  expect(message).toContain('invalid auth token');
}

async function untilLevel({ standby }: Pair, token: string): Promise<void> {
  const indexOf = (each: string): number => Number(each.split('.')[1]);
  const own = await logIn(standby);
  await until(async () => {
    const { raftIndex } = await post(standby, 'maintenance/status', {}, own);
    return Number(raftIndex) >= indexOf(token) - 1_000;
  }, 'the padding');
}

/** The source has auth, a lock and a registration. */
async function start(flag: string): Promise<Pair> {
  const logins = (flag === REPLICA ? ['source'] : ['source', 'dest']).map(
    side => `--${side}-user=root:${PASSWORD}`,
  );
  const pair = await startPair([flag, ...logins]);
  const { source, standby, syncer } = pair;
  for (const ID of [0xabc, 1234]) await post(source, 'lease/grant', { ID, TTL: 600 });
  await post(source, 'lock/lock', { name: btoa('jobs'), lease: 0xabc });
  await post(source, 'kv/put', {
    key: btoa('shop.rpc/1234'),
    value: btoa('10.0.0.1:80'),
    lease: 1234,
  });
  await run(
    source,
    `user add root:${PASSWORD}`,
    'role add root',
    'user grant-role root root',
    'auth enable',
  );
  source.ctlFlags = standby.ctlFlags = [`--user=root:${PASSWORD}`];
  syncer.start();
  await syncer.until(({ restarts }) => restarts !== undefined);
  return pair;
}

function kindsIn({
  restarts,
}: {
  readonly restarts?: readonly Restart[] | undefined;
}): string | undefined {
  // On a busy machine, the standby's revision cannot overtake the rate of the padding writes.
  // `revisions` then takes the place of `watchers`.
  // `writers` depends on the outage, and not on the clients.
  return restarts
    ?.filter(({ kind }) => kind !== 'writers')
    .map(({ kind }) => (kind === 'revisions' ? 'watchers' : kind))
    .join(' ');
}

async function promote(pair: Pair, args: readonly string[]): Promise<string | undefined> {
  const program = pair.start([...args, '--json']);
  expect(await program.exited(), program.stdout + program.stderr).toBe(0);
  return kindsIn(JSON.parse(program.stdout));
}

const IN_MIRROR = 'proxies watchers logins locks registrations discovery';
const IN_REPLICA = 'proxies watchers logins registrations discovery';

async function failOverWithLostEntries(flag: string, expected: string): Promise<void> {
  await using pair = await start(flag);
  const { source, standby, syncer } = pair;
  const revision = await revisionOf(standby);
  await untilLevel(pair, await logIn(source, 1_300));
  expect(await revisionOf(standby)).toBeLessThan(revision + 500);
  await syncer.kill('SIGTERM');
  const token = await logIn(source, 300);
  await source.members[0]?.stop('SIGKILL');
  syncer.start();
  await syncer.until(status => kindsIn(status) === expected);
  // With the default limit, a busy machine would not raise the revision.
  const limit = flag === REPLICA ? [] : ['--bump-limit=120'];
  expect(await promote(pair, [...FAIL_OVER, ...limit])).toBe(expected);
  await expectRejected(standby, token);
}

test('a failover needs the predicted restarts, and a token from lost entries does not hang', () =>
  failOverWithLostEntries('--source=raft', IN_MIRROR));

for (const [flag, expected] of [
  ['--source=raft', IN_MIRROR],
  ['--source=watch', 'proxies watchers tokens locks registrations discovery'],
  [REPLICA, IN_REPLICA],
] as const) {
  nightlyTest('variant')(
    `--standby-only prepares for tokens and names the restarts, with ${flag}`,
    async () => {
      await using pair = await start(flag);
      const { source, standby, syncer } = pair;
      await untilLevel(pair, await logIn(source, 1_300));
      await syncer.kill();
      await rm(syncer.dataDir, { recursive: true });
      const token = await logIn(source, 300);
      await source.members[0]?.stop('SIGKILL');
      const peers = flag === REPLICA ? [`--standby-peers=${standby.members[0]?.peerUrl}`] : [];
      expect(await promote(pair, [...STANDBY_ONLY, ...peers])).toBe(expected);
      await expectRejected(standby, token);
    },
  );
}

nightlyTest('drill')(
  'tokens follow a rehearsal, a promotion and the way back',
  async () => {
    await using pair = await start('--source=raft');
    const { source, standby, syncer, command } = pair;
    const planned = ['promote', '--leases-in-background'];
    await run(source, 'lease revoke abc', 'lease revoke 4d2');
    const tested = await logIn(source, 700);
    await command(REHEARSE);
    await expectRejected(standby, tested);
    expect(await command(UNDO)).toContain('restart the clients that have logged in at the standby');
    await syncer.caughtUp();
    expect(await command([...planned, '--dry-run', '--verbose'])).toMatch(
      /restart: any grpc-proxy.*\n.*restart: watchers/,
    );
    const moving = await logIn(source, 1_500);
    await command(planned);
    await expectRejected(standby, moving);
    await expectRejected(standby, await logIn(source, 1_500));
    const returning = await logIn(standby, 900);
    await command(['failback', '--yes']);
    await syncer.until(
      ({ direction, phase }) => direction?.reversed === true && phase === 'replicating',
    );
    expect(await promote(pair, planned)).not.toContain('tokens');
    await expectRejected(source, returning);
  },
  300_000,
);
