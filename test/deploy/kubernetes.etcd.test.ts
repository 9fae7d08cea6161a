// @module-tag ci
// @module-tag helm
// @module-tag kube-apiserver
// @module-tag kubectl

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { availableReleases } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { findProgram } from '../kit/find-program.ts';
import { KubeApi } from '../kit/kube-api.ts';
import { until } from '../kit/until.ts';
import { CHART, CLUSTERS, forInstallation } from './chart-values.ts';
import { ROOT } from './files.ts';

const SERVER = findProgram('KUBE_APISERVER_BIN', ['kube-apiserver']) ?? 'kube-apiserver';
const HELM = findProgram('HELM_BIN', ['helm']) ?? 'helm';
const KUBECTL = findProgram('KUBECTL_BIN', ['kubectl']) ?? 'kubectl';

/**
 * Custom resources that operators install. Their test definitions accept any field, so only the
 * kind is validated.
 */
const CUSTOM_RESOURCES = [
  ['monitoring.coreos.com', 'ServiceMonitor'],
  ['monitoring.coreos.com', 'PrometheusRule'],
  ['cert-manager.io', 'Certificate'],
] as const;

function definition(group: string, kind: string): unknown {
  const plural = `${kind.toLowerCase()}s`;
  const schema = {
    openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
  };
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: `${plural}.${group}` },
    spec: {
      group,
      scope: 'Namespaced',
      names: { kind, plural },
      versions: [{ name: 'v1', served: true, storage: true, schema }],
    },
  };
}

test('a Kubernetes API server accepts the manifests, and the chart for every kind of cluster', async () => {
  const programs = (await availableReleases()).at(-1);
  if (programs === undefined) throw new Error('no etcd release is available: see `npm run etcd`');
  await using etcd = await EtcdCluster.start({ programs });
  await using api = await KubeApi.start(KUBECTL, SERVER, etcd.endpoints);
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-kube-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const file = (name: string, contents: unknown): string => {
    // JSON is YAML.
    writeFileSync(join(dir, name), JSON.stringify(contents));
    return join(dir, name);
  };
  const items = CUSTOM_RESOURCES.map(([group, kind]) => definition(group, kind));
  const list = file('kinds.json', { apiVersion: 'v1', kind: 'List', items });
  await api.kubectl(['apply', `--filename=${list}`]);
  await until(
    async () => (await api.kubectl(['get', 'certificates,prometheusrules,servicemonitors'])) === '',
    'the custom resources to be served',
  );

  for (const name of ['base', 'monitoring']) {
    const folder = join(ROOT, 'deploy/kubernetes', name);
    const args = ['apply', '--dry-run=server', '--validate=strict', `--kustomize=${folder}`];
    expect(await api.kubectl(args)).toContain('statefulset.apps/etcd-syncer created');
  }

  for (const [kind, { values }] of Object.entries(CLUSTERS)) {
    // Release names must be lower case.
    const release = kind.toLowerCase();
    const args = [
      release,
      join(ROOT, CHART),
      `--values=${file(`${kind}.json`, forInstallation(values))}`,
    ];
    const rendered = await api.run(HELM, ['template', ...args]);
    writeFileSync(join(dir, 'all.yaml'), rendered);
    await api.kubectl([
      'apply',
      '--dry-run=server',
      '--validate=strict',
      `--filename=${join(dir, 'all.yaml')}`,
    ]);
    const notes = await api.run(HELM, ['install', ...args]);
    expect(notes).toContain(`exec ${release}-etcd-syncer-0 -- etcd-syncer status`);
  }

  // An upgrade keeps the generated token.
  const token = ['get', 'secret', 'plain-etcd-syncer-operator', '--output=jsonpath={.data.token}'];
  const before = await api.kubectl(token);
  expect(Buffer.from(before, 'base64').length).toBeGreaterThanOrEqual(16);
  await api.run(HELM, [
    'upgrade',
    'plain',
    join(ROOT, CHART),
    '--reuse-values',
    '--set=replicas=2',
  ]);
  expect(await api.kubectl(token)).toBe(before);
}, 300_000);
