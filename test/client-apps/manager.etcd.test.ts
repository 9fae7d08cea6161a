// @module-tag ci

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { detectManager } from '../../src/client-apps/manager.ts';
import { createLogger } from '../../src/base/logger.ts';
import { sourceCluster } from '../../src/clusters/cluster.ts';
import { loadConfig } from '../../src/config/load.ts';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster, EtcdMember, placeMember } from '../kit/cluster.ts';
import { until } from '../kit/until.ts';

const programs = await binariesFor('3.6');
const logger = createLogger({ level: 'silent', format: 'json' });

async function managerAt(sourceEndpoints: readonly string[]): Promise<string> {
  const config = loadConfig({ sourceEndpoints: [...sourceEndpoints] }, {});
  using client = await sourceCluster({ config, environment: {}, logger }).connect();
  return (await detectManager(client)) ?? 'none';
}

test('Talos is recognized by its Nodes, unless Cluster API manages them', async () => {
  await using cluster = await EtcdCluster.start({ programs });
  const managerOf = async (node: string): Promise<string> => {
    await cluster.etcdctl(['put', '/registry/minions/a', node]);
    return await managerAt(cluster.endpoints);
  };
  expect(await managerOf('k8s Ubuntu 24.04.3 LTS')).toBe('none');
  expect(await managerOf('k8s 6.12.48-talos Talos (v1.11.2)')).toMatch(/^Talos, /);
  expect(await managerOf('k8s cluster.x-k8s.io/machine Talos (v1.11.2)')).toMatch(/^Cluster API, /);
});

const OPERATOR_URL = 'http://db-0.db.apps.svc.cluster.local:2380';

// A single member never dials its own peer URL.
test.each([
  ['as etcd-operator does', OPERATOR_URL, [], /^etcd-io\/etcd-operator, /],
  ['with the same URL but another ID', OPERATOR_URL, ['--initial-cluster-token=db'], /^none$/],
  ['behind another Service', 'http://db-0.db-headless.apps.svc.cluster.local:2380', [], /^none$/],
])('the manager of a cluster that was started %s', async (_, url, flags, manager) => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-manager-'));
  const args = [`--initial-cluster=db-0=${url}`, ...flags];
  const member = new EtcdMember('db-0', programs.etcd, dir, await placeMember(), args, {}, url);
  onTestFinished(async () => {
    await member.stop('SIGKILL');
    rmSync(dir, { recursive: true });
  });
  member.start();
  await until(async () => (await fetch(`${member.clientUrl}/health`)).ok, 'the member to serve');
  expect(await managerAt([member.clientUrl])).toMatch(manager);
});
