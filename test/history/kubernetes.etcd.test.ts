// @module-tag nightly
// @module-tag foreign-program
// @module-tag kubectl
// @module-tag kube-apiserver
// @module-tag kube-controller-manager

import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { required } from '../../src/base/util/required.ts';
import { Daemon } from '../drills/control-plane/daemon.ts';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { findProgram } from '../kit/find-program.ts';
import { KubeApi } from '../kit/kube-api.ts';
import { until } from '../kit/until.ts';
import { run, succeed, write } from './commands.ts';

const programs = await binariesFor('3.6');
const SURVIVAL_MS = 60_000;
const CONTROLLERS =
  'garbagecollector,pvc-protection,namespace,deployment,replicaset,serviceaccount';
const KINDS = 'pvc,pod,deployment,cart,secret,serviceaccount';

/** Each namespace has the same objects, which are selected for the undo in another way. */
const NAMESPACES = ['by-deletes', 'by-range', 'as-a-whole'] as const;

const POD = { containers: [{ name: 'main', image: 'none' }] };
const CART_DEFINITION = {
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: 'carts.example.com' },
  spec: {
    group: 'example.com',
    scope: 'Namespaced',
    names: { kind: 'Cart', plural: 'carts' },
    versions: [
      { name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } },
    ],
  },
};
const OBJECTS = [
  {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: 'orders' },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  },
  // Only a pod on a node is deleted gracefully.
  { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'tool' }, spec: { ...POD, nodeName: 'n1' } },
  { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'database' } },
  {
    apiVersion: 'example.com/v1',
    kind: 'Cart',
    metadata: { name: 'open', finalizers: ['example.com/empty'] },
  },
  ...['foreground', 'background', 'orphan'].map(name => ({
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name },
    spec: {
      replicas: 1,
      selector: { matchLabels: { app: name } },
      template: { metadata: { labels: { app: name } }, spec: POD },
    },
  })),
];

interface Item {
  readonly kind: string;
  readonly metadata: Record<string, unknown>;
}

async function startCluster(isEncrypted: boolean, prefix = '/registry') {
  const path = (name: string): string =>
    required(findProgram(`${name.toUpperCase().replaceAll('-', '_')}_BIN`, [name]), name);
  const stops: AsyncDisposable[] = [];
  const stop = async (): Promise<void> => {
    for (const each of stops.toReversed()) await each[Symbol.asyncDispose]();
  };
  try {
    const etcd = await EtcdCluster.start({ programs });
    stops.push(etcd);
    const dir = dirname(etcd.members[0]?.dataDir ?? '');
    const file = (name: string, contents: object): string => {
      writeFileSync(join(dir, name), JSON.stringify(contents), { mode: 0o600 });
      return join(dir, name);
    };
    const keys = [{ name: 'key', secret: randomBytes(32).toString('base64') }];
    const encryption = file('encryption.json', {
      apiVersion: 'apiserver.config.k8s.io/v1',
      kind: 'EncryptionConfiguration',
      resources: [{ resources: ['*.*'], providers: [{ aescbc: { keys } }] }],
    });
    const api = await KubeApi.start(path('kubectl'), path('kube-apiserver'), etcd.endpoints, [
      ...(isEncrypted ? [`--encryption-provider-config=${encryption}`] : []),
      `--etcd-prefix=${prefix}`,
      '--disable-admission-plugins=ServiceAccount',
    ]);
    stops.push(api);
    await api.kubectl(['create', '-f', file('definition.json', CART_DEFINITION)]);
    await api.kubectl(['wait', '--for=condition=established', 'crd/carts.example.com']);
    stops.push(
      new Daemon(path('kube-controller-manager'), [
        `--kubeconfig=${api.kubeconfig}`,
        '--secure-port=0',
        '--leader-elect=false',
        `--controllers=${CONTROLLERS}`,
      ]),
    );
    return {
      etcd,
      file,
      input: ['--from-cluster', `--endpoints=${etcd.endpoints}`, `--work-dir=${dir}`],
      manifest: file('objects.json', { apiVersion: 'v1', kind: 'List', items: OBJECTS }),
      kubectl: (namespace: string, line: string) =>
        api.kubectl([`--namespace=${namespace}`, ...line.split(' ')]),
      [Symbol.asyncDispose]: stop,
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

type Cluster = Awaited<ReturnType<typeof startCluster>>;

/** Leaves out the pods of the deployments, which their controllers may replace. */
async function objectsIn({ kubectl }: Cluster, namespace: string): Promise<object[]> {
  const { items } = JSON.parse(await kubectl(namespace, `get ${KINDS} -l !app -o json`));
  return (items as Item[]).map(({ kind, metadata }) => {
    const { name, uid, labels, finalizers, deletionTimestamp } = metadata;
    return { kind, name, uid, labels, finalizers, deletionTimestamp };
  });
}

async function create(cluster: Cluster, namespace: string): Promise<object[]> {
  const kubectl = (line: string) => cluster.kubectl(namespace, line);
  await kubectl(`create namespace ${namespace}`);
  await kubectl(`create -f ${cluster.manifest}`);
  await kubectl('label pvc/orders pod/tool secret/database cart/open last=update');
  const count = async (kind: string) =>
    (await kubectl(`get ${kind} -o name`)).split('\n').length - 1;
  await until(async () => (await count('pod,serviceaccount')) === 5, 'the controllers', 120_000);
  return await objectsIn(cluster, namespace);
}

/** Does what a kubelet and an operator would do for the marked objects. */
async function finalize(cluster: Cluster, namespace: string): Promise<void> {
  const kubectl = (line: string) => cluster.kubectl(namespace, line);
  const untilMarked = (object: string) =>
    kubectl(`wait --for=jsonpath={.metadata.deletionTimestamp} --timeout=90s ${object}`);
  await untilMarked('pod/tool');
  for (const phase of ['Running', 'Failed'])
    await kubectl(`patch pod tool --subresource=status -p {"status":{"phase":"${phase}"}}`);
  await kubectl('delete pod tool --force --ignore-not-found');
  await untilMarked('cart/open');
  await kubectl('label cart open emptied=yes');
  await kubectl('patch cart open --type=merge -p {"metadata":{"finalizers":null}}');
}

async function deleteObjects(cluster: Cluster, namespace: string): Promise<void> {
  const kubectl = (line: string) => cluster.kubectl(namespace, line);
  await kubectl('delete pvc/orders pod/tool secret/database cart/open --wait=false');
  for (const name of ['foreground', 'background', 'orphan'])
    await kubectl(`delete deployment ${name} --cascade=${name}`);
  await finalize(cluster, namespace);
  const remaining = async () => await kubectl('get pvc,pod,deployment,cart -l app!=orphan -o name');
  await until(async () => (await remaining()) === '', 'the objects to be gone', 120_000);
}

/** Returns the skipped keys. A controller may overtake the undo of what it owns, or replace a pod. */
async function undo(cluster: Cluster, ...selection: string[]) {
  const { code, stdout, stderr } = await run(
    'undo',
    ...cluster.input,
    ...selection,
    '--apply',
    '--json',
  );
  expect(stdout, stderr).not.toBe('');
  const report = JSON.parse(stdout);
  expect([code, report.complete]).toEqual(code === 0 ? [0, true] : [3, false]);
  const keys: { action: string; key: string }[] = report.keys;
  const skipped = keys.filter(
    ({ action, key }) =>
      !['restore', 'revert', 'delete', 'undone'].includes(action) &&
      !/^\/registry\/replicasets\/|\/(foreground|background|orphan)-/.test(key),
  );
  return { code, skipped: skipped.map(({ action, key }) => `${action} ${key.split('/').at(-1)}`) };
}

test.each([
  ['without', false],
  ['with', true],
])(
  'objects that undo has restored still exist a minute later, %s encryption at rest',
  async (_, isEncrypted) => {
    await using cluster = await startCluster(isEncrypted);
    const before = [];
    for (const namespace of NAMESPACES) before.push(await create(cluster, namespace));
    const began = (await write(cluster.etcd, 'get', 'any')) + 1;
    await deleteObjects(cluster, 'by-deletes');
    await deleteObjects(cluster, 'by-range');
    const ended = await write(cluster.etcd, 'get', 'any');
    await cluster.kubectl('default', 'delete namespace as-a-whole --wait=false');
    await finalize(cluster, 'as-a-whole');
    await cluster.kubectl('default', 'wait --for=delete --timeout=120s namespace/as-a-whole');

    const deletes = ['--namespace=by-deletes', '--deletes'];
    const hint = isEncrypted ? [`--deletion-began=${began}`] : [];
    if (isEncrypted) {
      const plan = await succeed('undo', ...cluster.input, ...deletes);
      expect(plan).toMatch(/skip +"[^"]+\/orders" \(encrypted.*--deletion-began/s);
      const whole = await run('undo', ...cluster.input, '--namespace=as-a-whole', '--apply');
      expect([whole.code, whole.stderr]).toEqual([2, expect.stringContaining('--deletion-began')]);
    } else {
      const dependents = ['--prefix=/registry/replicasets/by-deletes/', '--deletes', '--apply'];
      const { code, stdout } = await run('undo', ...cluster.input, ...dependents);
      expect([code, stdout]).toEqual([
        3,
        expect.stringContaining('Deployment background, is gone'),
      ]);
    }
    expect((await undo(cluster, ...deletes, ...hint)).skipped).toEqual([]);
    const range = ['--namespace=by-range', `--revisions=${began}..${ended}`];
    expect((await undo(cluster, ...range, ...hint)).skipped).toEqual([]);
    expect((await undo(cluster, '--namespace=as-a-whole', ...hint)).skipped).toEqual([]);

    await sleep(SURVIVAL_MS);
    for (const [i, namespace] of NAMESPACES.entries()) {
      expect(await objectsIn(cluster, namespace)).toEqual(before[i]);
      const owners = 'get replicaset -o jsonpath={.items[*].metadata.ownerReferences[*].name}';
      expect(await cluster.kubectl(namespace, owners)).toBe('background foreground orphan');
    }
  },
  900_000,
);

test.each(['/registry', '/kubernetes.io'])(
  'a namespace with an adopted claim and a custom resource comes back whole under %s',
  async prefix => {
    await using cluster = await startCluster(false, prefix);
    const kubectl = (line: string) => cluster.kubectl('shop', line);
    await create(cluster, 'shop');
    // Enough objects lie between the claim and its owner for the garbage collector to overtake an undo.
    const items = Array.from({ length: 30 }, (_, i) => ({
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name: `other-${i}` },
    }));
    await kubectl(
      `create -f ${cluster.file('others.json', { apiVersion: 'v1', kind: 'List', items })}`,
    );
    const owner = { apiVersion: 'example.com/v1', kind: 'Cart', metadata: { name: 'owner' } };
    const uid = await kubectl(
      `create -f ${cluster.file('owner.json', owner)} -o jsonpath={.metadata.uid}`,
    );
    const ownerReferences = [
      { apiVersion: owner.apiVersion, kind: owner.kind, name: 'owner', uid },
    ];
    await kubectl(
      `patch pvc orders --type=merge -p ${JSON.stringify({ metadata: { ownerReferences } })}`,
    );
    const before = await objectsIn(cluster, 'shop');
    await kubectl('delete namespace shop --wait=false');
    await finalize(cluster, 'shop');
    await kubectl('wait --for=delete --timeout=120s namespace/shop');

    expect((await undo(cluster, '--namespace=shop', '--deletes')).skipped).toEqual([]);
    expect(await objectsIn(cluster, 'shop')).toEqual(before);

    const began = (await write(cluster.etcd, 'get', 'any')) + 1;
    await kubectl('patch pvc orders --type=merge -p {"metadata":{"ownerReferences":null}}');
    await kubectl('patch cart open --type=merge -p {"metadata":{"finalizers":null}}');
    await kubectl('delete crd carts.example.com');
    const definition = ['--match=*example.com*', '--deletes', `--revisions=${began}..`];
    expect(await undo(cluster, ...definition)).toEqual({ code: 0, skipped: [] });
    expect(await kubectl('get cart -o name')).toBe(
      'cart.example.com/open\ncart.example.com/owner\n',
    );
  },
  900_000,
);

test('an object is skipped while its definition lacks its API version', async () => {
  await using cluster = await startCluster(false);
  const kubectl = (line: string) => cluster.kubectl('default', line);
  const define = async (...names: string[]): Promise<void> => {
    const [version] = CART_DEFINITION.spec.versions;
    const versions = names.map((name, i) => ({ ...version, name, storage: i === 0 }));
    await kubectl(
      `patch crd carts.example.com --type=merge -p ${JSON.stringify({ spec: { versions } })}`,
    );
  };
  const cart = { apiVersion: 'example.com/v1', kind: 'Cart', metadata: { name: 'old' } };
  await kubectl(`create -f ${cluster.file('cart.json', cart)}`);
  await kubectl('delete cart old');
  await define('v2', 'v1');
  await kubectl(
    'patch crd carts.example.com --subresource=status --type=merge -p {"status":{"storedVersions":["v2"]}}',
  );
  await define('v2');

  const selection = ['--prefix=/registry/example.com/', '--deletes'];
  expect(await undo(cluster, ...selection)).toEqual({ code: 3, skipped: ['unused-key old'] });
  await define('v2', 'v1');
  expect(await undo(cluster, ...selection)).toEqual({ code: 0, skipped: [] });
  const list = () => kubectl('get --raw=/apis/example.com/v2/carts').catch(String);
  await until(async () => (await list()).includes('"name":"old"'), 'the object', 60_000);
}, 180_000);
