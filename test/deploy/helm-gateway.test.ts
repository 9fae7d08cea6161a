// @module-tag ci
// @module-tag helm

import { expect, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import type { Option } from '../../src/config/option.ts';
import { OPTIONS } from '../../src/config/options.ts';
import { validateSettings } from '../../src/gateway/settings.ts';
import { CHART, CLUSTERS } from './chart-values.ts';
import { readText } from './files.ts';
import { containerOf, find, lint, notesOf, type Resource, render } from './helm.ts';
import { loadPod, podOf } from './helm-pod.ts';

const NAME = 'east-etcd-syncer-gateway';
const APPLICATIONS = [{ podSelector: { matchLabels: { app: 'registry' } } }];
const VALUES = {
  source: 'https://a:2379',
  destination: 'https://b:12379',
  replicas: 2,
  tls: {
    source: { secret: 'source-tls' },
    destination: { issuer: { name: 'ca' } },
    peer: { issuer: { name: 'ca' } },
  },
  secrets: ['operators', 'reader'],
  passwordsSecret: 'root-passwords',
  config: { 'source-user': 'root', 'checkpoint-prefix': '/sync/' },
  networkPolicy: { members: [{ ipBlock: { cidr: '10.0.0.0/24' } }], gatewayClients: APPLICATIONS },
  monitoring: { enabled: true },
  gateway: { enabled: true },
};

const withGateway = (gateway: object): object => ({ ...VALUES, gateway });
const setOf = (values: object): Resource => find(render(values), 'StatefulSet', NAME);

test.each([
  ['mirror mode', VALUES],
  ['replica mode', { ...VALUES, mode: 'replica' }],
  ['ZooKeeper', { ...VALUES, sourceKind: 'zookeeper', source: 'zk:2888' }],
  ['gateways only', withGateway({ only: true })],
])('%s: the program accepts the configuration, and listens on the exposed ports', (_, values) => {
  expect(lint(values)).toContain('0 chart(s) failed');
  const { config, environment } = loadPod(podOf(render(values), 0, NAME));
  validateSettings({
    config,
    environment,
    logger: createLogger({ level: 'silent', format: 'json' }),
  });
  expect(config).toMatchObject({ checkpointPrefix: '/sync/', destKey: '/tls/destination/tls.key' });
  expect([config.listenAddr, config.metricsAddr]).toEqual(
    containerOf(render(values), NAME).ports.map(({ containerPort }) => `0.0.0.0:${containerPort}`),
  );
});

test('every option of the command is passed on from `config`, or set by the chart', () => {
  const pattern = /\$used := `(.*)`/.exec(readText(`${CHART}/templates/_gateway.tpl`))?.[1] ?? '';
  const others = Object.values<Option>(OPTIONS)
    .filter(({ commands, flag }) => commands.includes('gateway') && !flag.match(pattern))
    .map(({ flag }) => flag);
  expect(others.sort()).toEqual(['config', 'data-dir', 'listen-addr', 'metrics-addr']);
});

test('no selector matches both the gateways and the replicating pods', () => {
  const all = render(VALUES);
  const sets = all.filter(({ kind }) => kind === 'StatefulSet');
  const selecting = all.filter(({ kind }) => /^(Service|StatefulSet|Pod.*|Network.*)$/.test(kind));
  for (const { metadata, spec } of selecting) {
    const labels = Object.entries((spec.podSelector ?? spec.selector).matchLabels ?? spec.selector);
    const matched = sets.filter(set =>
      labels.every(([name, value]) => set.spec.template.metadata.labels[name] === value),
    );
    expect(matched.map(set => set.metadata.name === NAME)).toEqual([
      metadata.name.startsWith(NAME),
    ]);
  }
});

test('neither kind of pod restarts for a change to the other', () => {
  expect(find(render(VALUES), 'StatefulSet')).toEqual(find(render(withGateway({})), 'StatefulSet'));
  expect(setOf({ ...VALUES, maintenance: true, historyRetention: '1h' })).toEqual(setOf(VALUES));
});

test("the other site's release has the same gateways, and nothing that replicates", () => {
  const values = withGateway({ only: true });
  expect(setOf(values)).toEqual(setOf(VALUES));
  const others = render(values).filter(({ metadata }) => !metadata.name.startsWith(NAME));
  expect(others.map(({ kind }) => kind)).toEqual(['Certificate', 'PrometheusRule']);
  expect(others[1]?.spec.groups).toMatchObject([{ name: 'etcd-syncer-gateway' }]);
  expect(notesOf(values).trim()).toMatch(/^Applications reach .*gateway.standby.svc:2379/);
});

test('with a login of their own, gateways get none of the secrets that it replaces', () => {
  const config = {
    'source-user': 'reader',
    'source-cacert': '/secrets/reader/ca.crt',
    'source-cert': '/secrets/reader/tls.crt',
    'source-key': '/secrets/reader/tls.key',
  };
  const values = withGateway({ enabled: true, config, passwordsSecret: 'reader-passwords' });
  const secrets = JSON.stringify(setOf(values)).match(/(?<="secret(Name|KeyRef":{"name)":")[^"]+/g);
  expect(new Set(secrets)).toEqual(
    new Set(['reader-passwords', 'reader', 'east-etcd-syncer-destination-tls']),
  );
  expect(loadPod(podOf(render(values), 0, NAME)).config.sourceUser).toBe('reader');
});

test('a gateway that has found the primary stays in the Service during an outage', () => {
  expect(containerOf(render(VALUES), NAME)).toMatchObject({
    startupProbe: { httpGet: { path: '/readyz' } },
    readinessProbe: { httpGet: { path: '/livez' } },
  });
});

test('the policy admits the applications, and reaches both clusters', () => {
  const { ingress, egress } = find(render(VALUES), 'NetworkPolicy', NAME).spec;
  expect(ingress[0]).toEqual({ ports: [{ port: 'client' }], from: APPLICATIONS });
  expect(egress[1].ports).toEqual([{ port: 2379 }, { port: 2380 }, { port: 12379 }]);
});

test('the alerts use the job that Prometheus derives from the monitored Service', () => {
  const [all, job] = [render(VALUES), `${NAME}-pods`];
  const { selector, endpoints } = find(all, 'ServiceMonitor', job).spec;
  expect(find(all, 'Service', job).metadata.labels).toMatchObject(selector.matchLabels);
  expect(endpoints).toEqual([{ port: 'http', path: '/metrics', interval: '15s' }]);
  for (const { expr } of find(all, 'PrometheusRule').spec.groups[1].rules)
    expect(new Set(expr.match(/{[^,}]*,?[^,}]*/g))).toEqual(
      new Set([`{job="${job}",namespace="standby"`]),
    );
});

test.each([
  [2, /or on \(job\) absent\(up{[^}]*}\)$/],
  [0, /or on \(job\) absent\(up{[^}]*}\)\s+and on \(\) /],
])('with %i gateways, the alert for their absence is %s', (replicas, expr) => {
  const { groups } = find(render(withGateway({ only: true, replicas })), 'PrometheusRule').spec;
  expect(groups[0].rules[0].alert).toBe('EtcdSyncerGatewayDown');
  expect(groups[0].rules[0].expr.trim()).toMatch(expr);
});

test('an upgrade with --reuse-values gets the defaults', () => {
  // Helm drops a default whose value is null.
  const missing = { replicas: null, memoryMiB: null, cpu: null, storageGiB: null };
  const gateway = { enabled: true, config: null, loadBalancer: null, ...missing };
  expect(setOf(withGateway(gateway))).toEqual(setOf(VALUES));
  expect(setOf(withGateway({ enabled: true, replicas: 0 })).spec.replicas).toBe(0);
  expect(notesOf({ ...CLUSTERS.plain.values, gateway: null })).not.toContain('gateway');
});

test.each([
  [{ source: '' }, /source is required/],
  [{ destination: '' }, /destination is required/],
  [{ networkPolicy: { enabled: true } }, /gatewayClients is required/],
  [{ gateway: { only: true, config: { 'max-conections': 1 } } }, /max-conections/],
  [{ gateway: { only: true, config: { 'listen-addr': 'a:1' } } }, /set by the chart/],
])('%j is rejected', (more, reason) => {
  expect(() => render({ ...withGateway({ only: true }), ...more })).toThrow(reason);
});
