import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { parseAllDocuments, stringify } from 'yaml';
import { loadConfig, unknownVariables } from '../../src/config/load.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { findProgram } from '../kit/find-program.ts';
import { CHART, CLUSTERS, type ClusterKind } from './chart-values.ts';
import { ROOT, readText, readYaml } from './files.ts';

const HELM = findProgram('HELM_BIN', ['helm']);
const SECRET_KEYS = ['ca.crt', 'tls.crt', 'tls.key', 'token'];

type Labels = Readonly<Record<string, string>>;

interface Container {
  readonly env: readonly { readonly name: string; readonly value?: string }[];
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
  readonly ports: readonly { readonly name: string }[];
}

interface Volume {
  readonly name: string;
  readonly secret?: { readonly secretName: string };
  readonly configMap?: { readonly name: string };
}

interface Resource {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly labels: Labels };
  readonly data?: Labels;
  // biome-ignore lint/suspicious/noExplicitAny: of a dozen kinds; what is read of them is compared with what it has to be.
  readonly spec?: any;
}

describe('the chart', () => {
  test('its version, and that of the program, are those of package.json', () => {
    const { version } = JSON.parse(readText('package.json')) as { version: string };
    expect(readYaml(`${CHART}/Chart.yaml`)).toMatchObject([{ version, appVersion: version }]);
  });

  test('files that templates read are there: for others Helm gives an empty text', () => {
    const templates = ['monitoring.yaml'].map(name => readText(`${CHART}/templates/${name}`));
    const read = [...templates.join('\n').matchAll(/\.Files\.Get "([^"]+)"/g)].map(
      match => match[1] ?? '',
    );
    expect(read.toSorted()).toEqual(['monitoring/alerts.yaml', 'monitoring/dashboard.json']);
    for (const path of read) expect(existsSync(join(ROOT, CHART, path)), path).toBe(true);
  });
});

/** Runs helm on the chart with values; what it prints, or throws with what it says. */
function helm(command: readonly string[], values: unknown): string {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-chart-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'values.yaml');
  writeFileSync(path, stringify(values));
  const args = [...command, join(ROOT, CHART), '--namespace=standby', `--values=${path}`];
  return execFileSync(HELM ?? '', args, { encoding: 'utf8', stdio: 'pipe' });
}

function render(values: unknown): Resource[] {
  return parseAllDocuments(helm(['template', 'east'], values)).map(document => {
    expect(document.errors).toEqual([]);
    return document.toJS() as Resource;
  });
}

function find(all: readonly Resource[], kind: string, name = 'east-etcd-syncer'): Resource {
  const found = all.find(each => each.kind === kind && each.metadata.name === name);
  if (found === undefined) throw new Error(`no ${kind} ${name}`);
  return found;
}

/** The configuration of the first pod, as the program reads it there. */
function configure(all: readonly Resource[]): {
  readonly config: ReturnType<typeof loadConfig>;
  readonly text: string;
} {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-chart-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const text = find(all, 'ConfigMap').data?.['config.yaml'] ?? '';
  writeFileSync(join(dir, 'config.yaml'), text);
  const [container] = find(all, 'StatefulSet').spec.template.spec.containers as [Container];
  const variables: Record<string, string> = { POD_NAME: 'east-etcd-syncer-0' };
  for (const { name, value } of container.env) {
    // The kubelet knows those before it.
    const expanded = value?.replaceAll(/\$\((\w+)\)/g, (_, used) => variables[used] ?? 'unknown');
    if (expanded !== undefined) variables[name] = expanded;
  }
  expect(unknownVariables(variables)).toEqual([]);
  expect(variables.ETCD_SYNCER_CONFIG).toBe('/config/config.yaml');
  variables.ETCD_SYNCER_CONFIG = join(dir, 'config.yaml');
  return { config: loadConfig({}, variables), text };
}

const kinds = Object.entries(CLUSTERS) as [string, ClusterKind][];

describe.runIf(HELM !== undefined)('what Helm makes of it', () => {
  test.each(kinds)('%s: Helm has nothing against it', (_, { values }) => {
    expect(helm(['lint', '--strict'], values)).toContain('0 chart(s) failed');
  });

  test.each(kinds)(
    '%s: what is mounted exists, and holds the files of the configuration',
    (_, { values, secrets }) => {
      const all = render(values);
      const { containers, volumes } = find(all, 'StatefulSet').spec.template.spec as {
        containers: [Container];
        volumes: Volume[];
      };
      const made = (kind: string): string[] =>
        all.filter(each => each.kind === kind).map(each => each.metadata.name);
      const issued = all.flatMap(({ kind, spec }) =>
        kind === 'Certificate' ? [spec.secretName as string] : [],
      );
      const mounted = volumes.flatMap(({ secret }) => secret?.secretName ?? []);
      expect(mounted.toSorted()).toEqual([...made('Secret'), ...issued, ...secrets].toSorted());
      for (const { configMap } of volumes) {
        if (configMap !== undefined) expect(made('ConfigMap')).toContain(configMap.name);
      }
      const [{ volumeMounts }] = containers;
      expect(volumeMounts.map(({ name }) => name).toSorted()).toEqual(
        ['data', ...volumes.map(({ name }) => name)].toSorted(),
      );
      const folders = volumeMounts.map(({ mountPath }) => mountPath);
      const { text } = configure(all);
      for (const [, path = ''] of text.matchAll(/: (\/\S+)$/gm)) {
        expect(folders).toContain(dirname(path));
        expect(SECRET_KEYS).toContain(path.slice(dirname(path).length + 1));
      }
    },
  );

  test.each(kinds)('%s: everything that selects pods selects those of the set', (_, { values }) => {
    const all = render(values);
    const { metadata, spec } = find(all, 'StatefulSet').spec.template;
    const pods = { ...metadata.labels, 'statefulset.kubernetes.io/pod-name': 'east-etcd-syncer-0' };
    const selectors = all.flatMap(({ kind, spec }) => {
      if (kind === 'Service') return [spec.selector];
      if (kind === 'NetworkPolicy') return [spec.podSelector.matchLabels];
      if (kind === 'StatefulSet' || kind === 'PodDisruptionBudget')
        return [spec.selector.matchLabels];
      return [];
    });
    expect(selectors.length).toBeGreaterThan(2);
    for (const selector of selectors) {
      expect(selector['app.kubernetes.io/instance']).toBe('east');
      expect({ ...pods, ...selector }).toEqual(
        selector['statefulset.kubernetes.io/pod-name'] === 'east-etcd-syncer-1'
          ? expect.anything()
          : pods,
      );
    }
    const ports = (spec.containers as [Container])[0].ports.map(({ name }) => name);
    const used = [...JSON.stringify(all).matchAll(/"(?:targetPort|port)":"(\w+)"/g)];
    for (const [, name] of used) expect(ports).toContain(name);
  });

  test('three values do for a cluster without TLS', () => {
    const { config } = configure(render(CLUSTERS.plain.values));
    expect(config).toMatchObject({
      sourceEndpoints: ['http://10.0.0.1:2379'],
      destEndpoints: ['http://standby-etcd:2379'],
      initialAdvertisePeerUrls: ['http://10.0.9.9:2390'],
      listenPeerUrls: ['http://0.0.0.0:2390'],
      httpUrl: 'http://east-etcd-syncer-0.east-etcd-syncer-peer.standby.svc:9380',
      dataDir: new DataDir('/data/etcd-syncer'),
      logMaxSize: 8 * 1024 ** 3,
      join: true,
      ha: true,
      afterPromote: true,
    });
    expect(config.peerCertFile).toBeUndefined();
  });

  test('options go before what the chart sets', () => {
    const values = { ...CLUSTERS.plain.values, config: { ha: false, 'dest-prefix': 'copy/' } };
    expect(configure(render(values)).config).toMatchObject({ ha: false, destPrefix: 'copy/' });
  });

  test('the certificate for members has the names that etcd compares', () => {
    const { spec } = find(
      render(CLUSTERS.certManager.values),
      'Certificate',
      'east-etcd-syncer-peer',
    );
    expect(spec.dnsNames).toEqual([
      '*.east-etcd-syncer-peer.standby.svc.cluster.local',
      'east-etcd-syncer-0.east-etcd-syncer-peer.standby.svc',
      'east-etcd-syncer-0.standby.example',
      'east-etcd-syncer-1.east-etcd-syncer-peer.standby.svc',
      'east-etcd-syncer-1.standby.example',
    ]);
    expect(spec.ipAddresses).toEqual(['10.0.0.7']);
    expect(spec.usages).toEqual(expect.arrayContaining(['server auth', 'client auth']));
  });

  test('alerts and dashboard are those of the files, of this release', () => {
    const all = render(CLUSTERS.certManager.values);
    expect(find(all, 'ConfigMap', 'east-etcd-syncer-dashboard').data).toEqual({
      'etcd-syncer.json': readText(`${CHART}/monitoring/dashboard.json`),
    });
    const [file] = readYaml(`${CHART}/monitoring/alerts.yaml`) as [
      { groups: [{ rules: { expr: string; annotations: { runbook: string } }[] }] },
    ];
    const job = 'job="east-etcd-syncer",namespace="standby"';
    const [{ rules }] = file.groups;
    expect(find(all, 'PrometheusRule').spec.groups[0].rules).toEqual(
      rules.map(({ expr, annotations, ...rule }) => ({
        ...rule,
        expr: expr.replaceAll('job="etcd-syncer"', job),
        annotations: {
          ...annotations,
          runbook_url: annotations.runbook.replace(
            'docs/',
            'https://git.example/etcd-syncer/docs/',
          ),
        },
      })),
    );
    // Prometheus names the job after the service that the monitor finds.
    const { selector } = find(all, 'ServiceMonitor').spec;
    expect(find(all, 'Service').metadata.labels).toMatchObject(selector.matchLabels);
  });

  test.each([
    ['a value that is not there', { sorce: 'http://a:2379' }, /sorce/],
    ['no source', { source: '' }, /source: name the client URLs/],
    ['an option by the name of a variable', { config: { destPrefix: 'a' } }, /destPrefix/],
  ])('%s is refused with its name', (_, more, reason) => {
    expect(() => render({ ...CLUSTERS.plain.values, ...more })).toThrow(reason);
  });
});

test.runIf(HELM === undefined)('not run: no helm on the PATH or in HELM_BIN', () => {
  expect(HELM).toBeUndefined();
});
