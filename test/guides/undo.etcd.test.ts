// @module-tag nightly
// @module-tag drill
// @module-tag sites

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createKubeadmFolder } from '../kit/etcd-pki.ts';
import { Guide } from '../kit/guide.ts';
import {
  type Cluster,
  copyFrom,
  type Example,
  replicate,
  startExample,
  untilPrints,
  withFlags,
} from './example.ts';
import { logIn } from './login.ts';

const SETTINGS = '/config/color\nblue\n/config/size\nlarge\n/config/timeout\n30s\n';

test('the commands of the undo guide bring the keys back', async () => {
  const guide = new Guide('4-recover/undo.md');
  const example = await startExample(1);
  await undoFromCluster(guide, example.primary);
  await undoNamespace(guide);
  await undoFromWal(guide, example.primary);
  await undoFromBackup(guide, example.primary);
  await undoFromHistory(guide, example);
  guide.finish();
}, 600_000);

async function undoFromCluster(guide: Guide, primary: Cluster): Promise<void> {
  await primary.etcdctl('put /config/size small');
  await primary.etcdctl('put /config/timeout 30s');
  const revisions = await write(primary, 'del --prefix /config/');
  await primary.etcdctl('put /config/size large');

  const found = await guide.run('find', primary.shell);
  expect(found).toContain(`revision ${revisions}`);
  const flags = withFlags({ revisions });
  expect(await guide.run('plan', primary.shell, flags)).toMatch(/skip +"\/config\/size"/);
  await guide.run('apply', primary.shell, { ...flags, exitCode: 3 });
  expect(await guide.run('applied', primary.shell)).toContain(SETTINGS);
  await primary.shell.run(`rm ${copyFrom(found, /\/var\/tmp\/\S+\.db/)}`);
}

/** Writes what an API server would. The control plane drill deletes a namespace in a real one. */
async function undoNamespace(guide: Guide): Promise<void> {
  const pki = mkdtempSync(join(tmpdir(), 'etcd-syncer-pki-'));
  onTestFinished(() => rmSync(pki, { recursive: true }));
  const { tls, ctlFlags } = await createKubeadmFolder(pki);
  const url = 'https://127.0.0.1:2379';
  const etcdctl = `etcdctl --endpoints=${url} ${ctlFlags.join(' ')}`;
  await using node = await logIn();
  await node.run(`install -D -t /etc/kubernetes/pki/etcd ${pki}/*`);
  await node.run(`etcd --listen-client-urls=${url} --advertise-client-urls=${url} \
    ${tls.client?.join(' ')} >etcd.log 2>&1 &`);
  await untilPrints(node, `${etcdctl} endpoint health`, /is healthy/);

  const namespace = 'namespaces/shop';
  const objects = ['deployments/shop/web', 'secrets/shop/database', 'services/specs/shop/web'];
  const put = (key: string, metadata: object): Promise<string> =>
    node.run(`${etcdctl} put /registry/${key} '${JSON.stringify({ apiVersion: 'v1', metadata })}'`);
  for (const key of [namespace, ...objects]) await put(key, {});
  const before = await node.run(`${etcdctl} get --prefix /registry/`);
  await put(namespace, { deletionTimestamp: new Date() });
  for (const key of [...objects, namespace]) await node.run(`${etcdctl} del /registry/${key}`);

  await guide.run('namespace-find', node);
  await guide.run('namespace-undo', node);
  expect(await node.run(`${etcdctl} get --prefix /registry/`)).toBe(before);
}

async function undoFromWal(guide: Guide, primary: Cluster): Promise<void> {
  await compact(primary);
  await primary.etcdctl('snapshot save backup.db');
  const revisions = await write(primary, 'del --prefix /config/');
  await compact(primary);

  const refusal = { ...withFlags({ revisions }), exitCode: 3 };
  expect(await guide.run('compacted', primary.shell, refusal)).toContain('HISTORY_RANGE');
  const version = copyFrom(await guide.run('copy-wal', primary.shell), /3\.\d+\.\d+/);
  const flags = withFlags({ revisions, 'etcd-version': version });
  expect(await guide.run('wal-find', primary.shell, flags)).toContain(`revision ${revisions}`);
  await guide.run('wal-undo', primary.shell, flags);
  expect(await primary.etcdctl('get --prefix /config/')).toBe(SETTINGS);
}

async function undoFromBackup(guide: Guide, primary: Cluster): Promise<void> {
  await primary.etcdctl('del /config/color');
  await compact(primary);
  await guide.run('backup', primary.shell);
  expect(await primary.etcdctl('get --prefix /config/')).toBe(SETTINGS);
}

async function undoFromHistory(guide: Guide, example: Example): Promise<void> {
  const { primary, sites } = example;
  const syncer = await logIn((await sites.b.addHost()).launcher);
  await replicate(example, syncer, 'replica');
  const revisions = await write(primary, 'del /config/timeout');
  await compact(primary);
  await untilPrints(syncer, 'etcd-syncer history --deletes', new RegExp(`revision ${revisions}`));

  await guide.run('service-history', syncer, withFlags({ revisions }));
  expect(await primary.etcdctl('get --prefix /config/')).toBe(SETTINGS);
  const restored = await guide.run('restore', syncer, withFlags({ revision: revisions - 1 }));
  expect(restored).toContain('--mark-compacted');
}

/** Returns the write's revision. */
async function write(cluster: Cluster, args: string): Promise<number> {
  return JSON.parse(await cluster.etcdctl(`${args} --write-out=json`)).header.revision;
}

async function compact(cluster: Cluster): Promise<void> {
  await cluster.etcdctl(`compact --physical ${await write(cluster, 'put /jobs/report done')}`);
}
