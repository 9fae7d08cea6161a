import { expect } from 'vitest';
import { between } from '../../gateway/kit.ts';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { GatewayProcess } from '../../kit/gateway.ts';
import { Syncer } from '../../kit/syncer.ts';
import { until } from '../../kit/until.ts';
import { run, startPair } from '../../replication/rehearsal-kit.ts';

export const MODES = ['mirror', 'replica'] as const;

/** Cluster A, its standby B, their service and a gateway. Copiers are added by the test. */
export async function startSites(mode: string) {
  const stack = new AsyncDisposableStack();
  const pair = stack.use(await startPair([`--mode=${mode}`, '--after-promote']));
  const { source: a, standby: b, syncer: service, command } = pair;
  await run(a, 'put /first 1');
  service.start();
  await service.caughtUp();
  const gateway = stack.use(await GatewayProcess.start(between(a, b)));
  await gateway.untilServing('source');

  /** Waits until the standby has all that the primary has now. */
  const replicate = async (from = a, to = b): Promise<void> => {
    const value = String(Math.random());
    await run(from, `put /replicated ${value}`);
    await until(
      async () => (await valuesAt(to, '/replicated'))['/replicated'] === value,
      'a write',
    );
  };
  return {
    a,
    b,
    service,
    gateway,
    command,
    replicate,
    async createCopier(args: readonly string[], to = `http://${gateway.address}`) {
      return stack.use(await Syncer.create([...args, `--dest-endpoints=${to}`]));
    },
    /** Kills A. What `lostWrites` writes there never reaches B. */
    async loseA(lostWrites: () => Promise<void> = async () => undefined) {
      await replicate();
      await service.kill('SIGTERM');
      await lostWrites();
      await a.members[0]?.stop('SIGKILL');
      service.start();
      await service.until(({ failover }) => failover?.answer === 'yes');
    },
    failOver: (...more: string[]) =>
      command(['promote', '--accept-loss', '--leases-in-background', ...more]),
    async restartA() {
      a.members[0]?.start();
      await a.ready();
    },
    async failBack() {
      await command(['failback', '--yes']);
      await service.caughtUp();
      await replicate(b, a);
    },
    moveBack: () =>
      command(
        mode === 'replica'
          ? ['switchover', '--yes']
          : ['promote', '--accept-loss', '--leases-in-background'],
      ),
    [Symbol.asyncDispose]: () => stack[Symbol.asyncDispose](),
  };
}

export async function valuesAt(cluster: EtcdCluster, prefix: string) {
  const text = await cluster.etcdctl(['get', prefix, '--prefix', '--consistency=s', '-w', 'json']);
  const decode = (base64 = '') => Buffer.from(base64, 'base64').toString();
  const { kvs = [] } = JSON.parse(text) as { kvs?: { key: string; value?: string }[] };
  return Object.fromEntries(kvs.map(({ key, value }) => [decode(key), decode(value)]));
}

/** Waits until the cluster has exactly these keys under the prefix, which is left out of them. */
export async function untilKeys(cluster: EtcdCluster, prefix: string, expected: string) {
  await until(async () => {
    const names = Object.keys(await valuesAt(cluster, prefix)).map(key => key.slice(prefix.length));
    expect(names.join(' ')).toBe(expected);
    return true;
  }, `the keys under ${prefix}`);
}

/** Registers like a provider that is native to etcd, with a lease that outlasts the test. */
export async function register(cluster: EtcdCluster, key: string): Promise<void> {
  const [, id] = (await cluster.etcdctl(['lease', 'grant', '600'])).split(' ');
  await run(cluster, `put ${key} native --lease=${id}`);
}

export function untilGood(syncer: Syncer): Promise<unknown> {
  return syncer.until(({ verdict }) => verdict?.state === 'good');
}
