// @module-tag ci
// @module-tag data-safety
// @module-tag zookeeper

import { describe, expect, test } from 'vitest';
import { createLogger } from '../../../../src/base/logger.ts';
import { defaultCheckOptions } from '../../../../src/check/check.ts';
import type { CheckReport } from '../../../../src/check/report.ts';
import { loadConfig } from '../../../../src/config/load.ts';
import { EtcdClient } from '../../../../src/etcd/client/etcd-client.ts';
import { EnsembleCheck } from '../../../../src/mirror/sources/zookeeper/check/ensemble-check.ts';
import { ZooKeeperClient } from '../../../../src/mirror/sources/zookeeper/client.ts';
import { identifyEnsemble } from '../../../../src/mirror/sources/zookeeper/open-zookeeper.ts';
import { scopeOf } from '../../../../src/mirror/sources/zookeeper/scope.ts';
import { nightlyTest } from '../../../kit/nightly.ts';
import { Program } from '../../../kit/program.ts';
import { until } from '../../../kit/until.ts';
import { OperatorToken } from '../../check/operator-token.ts';
import type { JsonReport } from '../../check/run-check.ts';
import { Churn, Shell, write } from './kit/java-client.ts';
import { RegistryPair } from './kit/registry-pair.ts';

interface Checked {
  readonly code: number | null;
  readonly report: JsonReport;
}

async function check(
  { args, ensemble, syncer }: RegistryPair,
  ...more: string[]
): Promise<Checked> {
  const ports = [
    `--source-client-endpoints=${ensemble.clients}`,
    `--http-listen=${syncer.httpAddress}`,
  ];
  await using program = new Program(['check', ...args, ...ports, '--json', ...more]);
  const code = await program.exited();
  const report = JSON.parse(program.stdout || '{}');
  if (!('result' in report)) throw new Error(`no report, exit code ${code}:\n${program.stderr}`);
  return { code, report };
}

/**
 * Runs the check as if the syncer had reported being caught up, for a destination that no running
 * syncer updates.
 */
async function checkAsCaughtUp({
  args,
  ensemble,
  destination,
}: RegistryPair): Promise<CheckReport> {
  const given = Object.fromEntries(
    args.map(arg => {
      const [, name = '', value = ''] = /^--([\w-]+)=(.*)$/.exec(arg) ?? [];
      return [name.replaceAll(/-(\w)/g, (_, letter: string) => letter.toUpperCase()), value];
    }),
  );
  const config = loadConfig(given, {});
  const logger = createLogger({ level: 'silent', format: 'json' });
  const login = { user: undefined, password: undefined };
  const client = new EtcdClient({ endpoints: destination.endpoints, tls: undefined, ...login });
  const { signal } = new AbortController();
  const addresses = ensemble.servers.map(({ clientPort }) => ({
    host: '127.0.0.1',
    port: clientPort,
    tls: undefined,
  }));
  try {
    return await new EnsembleCheck({
      ...defaultCheckOptions(config),
      ...(await identifyEnsemble({ config, environment: {}, logger })),
      destination: client,
      scope: scopeOf(config),
      connect: () => ZooKeeperClient.open({ addresses, login, signal }),
      confirmedIndex: async () => Number.MAX_SAFE_INTEGER,
      limit: 100,
      logger,
      signal,
    }).run();
  } finally {
    client.close();
  }
}

describe('check with ZooKeeper', () => {
  test('reports no differences under load, finds tampered keys, and notices stopped replication', async () => {
    using token = new OperatorToken();
    await using pair = await RegistryPair.start({ tickTime: 500, args: [token.flag] });
    const { syncer, ensemble, destination } = pair;
    syncer.start();
    {
      await using churn = new Churn(ensemble, { seed: 11, rate: 500 });
      await churn.waitForWrites(300);
      const { code, report } = await check(pair);
      expect(report).toMatchObject({ differences: 0, unsettled: 0 });
      // A node that changes during every attempt to read it is not confirmed.
      expect(code).toBe(report.unknown_keys > 0 ? 3 : 0);
      expect(report.compared.keys).toBeGreaterThan(20);
      await churn.end();
    }
    await syncer.caughtUp();
    await destination.etcdctl(['put', '/dubbo/s1', 'theirs']);
    await destination.etcdctl(['put', '/dubbo/s1/extra', 'theirs']);
    const found = await check(pair);
    expect(found.code).toBe(1);
    expect(found.report.first.map(({ kind, subject }) => [kind, subject]).sort()).toEqual([
      ['key-extra', '/dubbo/s1/extra'],
      ['value', '/dubbo/s1'],
    ]);
    expect((await check(pair, '--only-prefix=/dubbo/s2')).code).toBe(0);
    const repaired = await check(pair, '--repair', '--yes');
    expect(repaired).toMatchObject({ code: 0, report: { differences: 0, repair: { found: 2 } } });
    await pair.waitUntilEqual();
    await syncer.kill();
    expect(await check(pair, '--wait=1')).toMatchObject({ code: 3, report: { stale: true } });
  });

  nightlyTest('foreign-program')(
    'distinguishes dead providers from those that another writer registered',
    async () => {
      await using pair = await RegistryPair.start({ tickTime: 500 });
      const { syncer, ensemble, destination } = pair;
      await write(ensemble, 100, { seed: 12 });
      await using shell = new Shell(ensemble);
      await shell.run('open a 30000');
      for (const name of ['value', 'binding', 'missing', 'theirs', 'well']) {
        await shell.run(`create a EPHEMERAL /dubbo/${name} here`);
      }
      syncer.start();
      await syncer.caughtUp();
      await until(async () => (await pair.keys()).has('/dubbo/well'), 'the last node');
      expect(await checkAsCaughtUp(pair)).toMatchObject({ total: 0, unsettled: 0, foreignKeys: 0 });
      await syncer.kill();
      const granted = await destination.etcdctl(['lease', 'grant', '600']);
      const lease = `--lease=${/lease ([0-9a-f]+) granted/.exec(granted)?.[1]}`;
      const bound = /"lease":(\d+)/.exec(
        await destination.etcdctl(['get', '/dubbo/value', '--write-out=json']),
      )?.[1];
      const sessionLease = `--lease=${BigInt(bound ?? 0).toString(16)}`;
      await destination.etcdctl(['put', '/dubbo/value', 'other', sessionLease]);
      await destination.etcdctl(['put', '/dubbo/binding', 'here']);
      await destination.etcdctl(['del', '/dubbo/missing']);
      // A provider that registers on both sides uses its own leases.
      await destination.etcdctl(['put', '/dubbo/theirs', 'there', lease]);
      await destination.etcdctl(['put', '/dubbo/new', 'there', lease]);
      // A key written in the same transaction as a checkpoint counts as replicated.
      const [key = '', checkpoint = ''] = (
        await destination.etcdctl(['get', '__etcd_syncer__/', '--prefix'])
      ).split('\n');
      const request = `\nput ${key} ${JSON.stringify(checkpoint)}\nput /dubbo/dead here ${lease}\n\n\n`;
      await destination.etcdctl(['txn'], request);
      const { first, total, foreignKeys } = await checkAsCaughtUp(pair);
      expect(first.map(({ kind, subject }) => [kind, subject]).sort()).toEqual([
        ['binding', '/dubbo/binding'],
        ['key-extra', '/dubbo/dead'],
        ['key-missing', '/dubbo/missing'],
        ['value', '/dubbo/value'],
      ]);
      expect([total, foreignKeys]).toEqual([4, 2]);
    },
  );

  nightlyTest('foreign-program')(
    'probe measures replication lag and leaves no nodes behind',
    async () => {
      await using pair = await RegistryPair.start({ tickTime: 500 });
      const { syncer, ensemble } = pair;
      await write(ensemble, 50, { seed: 13 });
      syncer.start();
      await syncer.caughtUp();
      const probe = (...more: string[]): Program => {
        const clients = `--source-client-endpoints=${ensemble.clients}`;
        const args = [
          ...pair.args,
          clients,
          '--prefix=/dubbo',
          '--interval=5ms',
          '--json',
          ...more,
        ];
        return new Program(['probe', ...args]);
      };
      await using program = probe('--count=50');
      expect(await program.exited(), program.stderr).toBe(0);
      const report = JSON.parse(program.stdout);
      expect(report).toMatchObject({ sent: 50, visible: 50, clean: true });
      expect(report.lag_seconds.p50).toBeGreaterThanOrEqual(report.write_seconds.p50 / 2);
      expect(await pair.differences()).toEqual([]);
      const hasProbeKeys = async (): Promise<boolean> =>
        [...(await pair.keys()).keys()].some(key => key.includes('probe'));
      expect(await hasProbeKeys()).toBe(false);
      // The nodes of a killed probe are deleted when its session expires.
      await using killed = probe('--duration=1h');
      await until(hasProbeKeys, "the probe's keys");
      await killed.kill();
      await until(
        async () => ![...(await pair.keys()).keys()].some(key => /probe__-\w+\//.test(key)),
        "the probe's session to expire",
      );
    },
  );
});
