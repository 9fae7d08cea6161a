import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { CHART_SCHEMA, withConfigSchema } from '../../scripts/chart-schema.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { CHART, CLUSTERS, type ClusterKind, STANDBY_MEMBERS } from './chart-values.ts';
import { ROOT, readText, readYaml } from './files.ts';
import { type Container, containerOf, find, lint, notesOf, type Resource, render } from './helm.ts';
import { loadPod, podOf, virtualPortsOf } from './helm-pod.ts';

const SECRET_KEYS = ['ca.crt', 'tls.crt', 'tls.key', 'token'];

interface Volume {
  readonly name: string;
  readonly secret?: { readonly secretName: string };
  readonly configMap?: { readonly name: string };
}

interface PolicyRule {
  readonly ports: readonly { readonly port: string | number }[];
  readonly from?: readonly unknown[];
}

describe('the chart', () => {
  test('version and appVersion match package.json', () => {
    const { version } = JSON.parse(readText('package.json')) as { version: string };
    expect(readYaml(`${CHART}/Chart.yaml`)).toMatchObject([{ version, appVersion: version }]);
  });

  test('every file that a template reads exists (Helm renders a missing file as empty)', () => {
    const templates = ['monitoring.yaml'].map(name => readText(`${CHART}/templates/${name}`));
    const read = [...templates.join('\n').matchAll(/\.Files\.Get "([^"]+)"/g)].map(
      match => match[1] ?? '',
    );
    expect(read.toSorted()).toEqual(['monitoring/alerts.yaml', 'monitoring/dashboard.json']);
    for (const path of read) expect(existsSync(join(ROOT, CHART, path)), path).toBe(true);
  });

  test('the schema of `config` matches the option table (npm run docs)', () => {
    const schema = readText(CHART_SCHEMA);
    expect(schema).toBe(withConfigSchema(schema));
  });

  test('every schema object that lists its keys rejects unknown keys', () => {
    const open: string[] = [];
    JSON.parse(readText(CHART_SCHEMA), (key, value) => {
      if (value?.properties !== undefined && value.additionalProperties !== false) open.push(key);
      return value;
    });
    // The items of imagePullSecrets are passed on to Kubernetes.
    expect(open).toEqual(['items']);
  });
});

const configOf = (values: unknown) => loadPod(podOf(render(values))).config;
const portOf = (url: string): number => Number(url.split(':').at(-1));

function egressPorts(all: readonly Resource[]): unknown[] {
  const [, toClusters] = find(all, 'NetworkPolicy').spec.egress as [PolicyRule, PolicyRule];
  return toClusters.ports.map(({ port }) => port);
}

const kinds = Object.entries(CLUSTERS) as [string, ClusterKind][];

describe('the rendered chart', { tags: ['helm'] }, () => {
  test.each(kinds)('%s: passes helm lint', (_, { values }) => {
    expect(lint(values)).toContain('0 chart(s) failed');
  });

  test.each(kinds)(
    '%s: every mounted volume exists, and every configured file is in one',
    (_, { values, secrets }) => {
      const all = render(values);
      const { containers, volumes } = find(all, 'StatefulSet').spec.template.spec as {
        containers: [Container];
        volumes: Volume[];
      };
      const namesOfKind = (kind: string): string[] =>
        all.filter(each => each.kind === kind).map(each => each.metadata.name);
      const issued = all.flatMap(({ kind, spec }) =>
        kind === 'Certificate' ? [spec.secretName as string] : [],
      );
      const mounted = volumes.flatMap(({ secret }) => secret?.secretName ?? []);
      expect(mounted.toSorted()).toEqual(
        [...namesOfKind('Secret'), ...issued, ...secrets].toSorted(),
      );
      for (const { configMap } of volumes) {
        if (configMap !== undefined) expect(namesOfKind('ConfigMap')).toContain(configMap.name);
      }
      const [{ volumeMounts }] = containers;
      expect(volumeMounts.map(({ name }) => name).toSorted()).toEqual(
        ['data', ...volumes.map(({ name }) => name)].toSorted(),
      );
      const folders = volumeMounts.map(({ mountPath }) => mountPath);
      for (const [, path = ''] of podOf(all)
        .file.join('\n')
        .matchAll(/: (\/\S+)$/gm)) {
        expect(folders).toContain(dirname(path));
        expect(SECRET_KEYS).toContain(path.slice(dirname(path).length + 1));
      }
    },
  );

  test.each(kinds)("%s: every selector matches the StatefulSet's pods", (_, { values }) => {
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
    const used = [...JSON.stringify(all).matchAll(/"(?:targetPort|port)":"([\w-]+)"/g)];
    for (const [, name] of used) expect(ports).toContain(name);
  });

  test.each(kinds)(
    '%s: exactly the ports that the program listens on are exposed',
    (_, { values }) => {
      const all = render(values);
      const { config } = loadPod(podOf(all));
      const { ports, livenessProbe, readinessProbe } = containerOf(all);
      const learner = config.source === 'raft' ? config.listenPeerUrls : [];
      expect(ports.map(({ containerPort }) => containerPort)).toEqual([
        ...learner.map(portOf),
        ...virtualPortsOf(podOf(all)),
        portOf(config.httpListen),
      ]);

      const services = all.filter(({ kind }) => kind === 'Service').map(({ spec }) => spec);
      for (const { name, containerPort } of ports) {
        const served = services.flatMap(service => service.ports);
        expect(served).toContainEqual({ name, port: containerPort, targetPort: name });
      }
      // Members connect, and operators promote, while the pod is not ready.
      for (const service of services) expect(service.publishNotReadyAddresses).toBe(true);

      const scheme = config.httpCertFile === undefined ? 'HTTP' : 'HTTPS';
      expect(livenessProbe.httpGet).toEqual({ path: '/livez', port: 'http', scheme });
      expect(readinessProbe.httpGet).toEqual({ path: '/readyz?promoted=ok', port: 'http', scheme });
    },
  );

  test.each(kinds.filter(([, { values }]) => 'networkPolicy' in values))(
    '%s: the network policy opens every port to specific peers only, and allows the egress needed',
    (_, { values }) => {
      const all = render(values);
      const ingress: PolicyRule[] = find(all, 'NetworkPolicy').spec.ingress;
      expect(new Set(ingress.flatMap(({ ports }) => ports.map(({ port }) => port)))).toEqual(
        new Set(containerOf(all).ports.map(({ name }) => name)),
      );
      for (const { from } of ingress) expect(from?.length).toBeGreaterThan(0);
      const { config } = loadPod(podOf(all));
      const dialed = [
        config.sourceEndpoints,
        config.ensemble,
        config.sourceClientEndpoints,
        config.destEndpoints,
        config.standbyPeers,
        config.managesStandby ? config.listenPeerUrls : [],
      ].flat();
      // The other pods have the same virtual member ports.
      const ofPods = config.ha ? virtualPortsOf(podOf(all)) : [];
      expect(new Set(egressPorts(all))).toEqual(
        new Set([2379, 2380, ...dialed.map(portOf), ...ofPods]),
      );
    },
  );

  test('the network policy reads ZooKeeper addresses as the program does', () => {
    const all = render({
      ...CLUSTERS.zookeeperQuorum.values,
      source: '[2001:db8::1], [2001:db8::2]:1001,server.3=zk3:1002:3888:participant;0.0.0.0:2181',
      zookeeper: {
        clientEndpoints: [
          'zookeeper://zk1:1003?timeout=3000&backup=zk2:1004,zk3',
          'https://gateway',
          'zookeeper://zk4:1005',
        ],
      },
      networkPolicy: { enabled: true, etcdPorts: [] },
    });
    const { ensemble, sourceClientEndpoints, destEndpoints } = loadPod(podOf(all)).config;
    expect(egressPorts(all)).toEqual(
      [...ensemble, ...sourceClientEndpoints, ...destEndpoints].map(portOf),
    );
  });

  test('replica mode: the notes list n + 1 virtual members at their Service', () => {
    const host = 'east-etcd-syncer-standby-peer.standby.svc';
    const { values } = CLUSTERS.replica;
    expect(notesOf(values)).toContain(
      `  syncer0=http://${host}:2480,syncer1=http://${host}:2481\n`,
    );
    expect(find(render(values), 'Service', 'east-etcd-syncer-standby-peer').spec).toMatchObject({
      type: 'ClusterIP',
      ports: [{ port: 2480 }, { port: 2481 }],
    });
    const members = [0, 1, 2, 3].map(i => `syncer${i}=https://syncer.standby.example:${2480 + i}`);
    expect(notesOf(CLUSTERS.replicaTls.values)).toContain(`  ${members.join()}\n`);
    const unknown = { ...values, standby: { ...values.standby, loadBalancer: { enabled: true } } };
    expect(notesOf(unknown)).toMatch(
      /syncer0=http:\/\/ADDRESS:2480.*get service \S+-standby-peer/s,
    );
  });

  test('replica mode: several pods divide the virtual members, and can reach each other', () => {
    const { values } = CLUSTERS.replicaHa;
    const urlsOf = (pod: number): string[] =>
      [2480, 2481].map(port => `https://east-etcd-syncer-${pod}.standby.example:${port}`);
    const members = [...urlsOf(0), ...urlsOf(1)].map((url, i) => `syncer${i}=${url}`);
    expect(notesOf(values)).toContain(`  ${members.join()}\n`);
    const all = render(values);
    expect(loadPod(podOf(all)).config).toMatchObject({
      ha: true,
      standbyAdvertisePeerUrls: urlsOf(0),
    });
    expect(find(all, 'Service', 'east-etcd-syncer-1').spec).toMatchObject({
      ports: [{ port: 2390 }, { port: 2480 }, { port: 2481 }],
    });
    expect(find(all, 'Certificate', 'east-etcd-syncer-standby-peer').spec).toMatchObject({
      dnsNames: expect.arrayContaining(['east-etcd-syncer-1.standby.example']),
    });
    expect(egressPorts(all)).toEqual(expect.arrayContaining([2480, 2481]));
  });

  test('replica mode: the standby has its own certificate and ingress rule', () => {
    const all = render(CLUSTERS.replicaTls.values);
    expect(podOf(all).file).toEqual(
      expect.arrayContaining([
        'peer-cert-file: /tls/peer/tls.crt',
        'standby-peer-cert-file: /tls/standby-peer/tls.crt',
      ]),
    );
    expect(find(all, 'Certificate', 'east-etcd-syncer-standby-peer').spec).toMatchObject({
      dnsNames: [
        '*.east-etcd-syncer-peer.standby.svc.cluster.local',
        'east-etcd-syncer-0.east-etcd-syncer-peer.standby.svc',
        'syncer.standby.example',
      ],
      usages: expect.arrayContaining(['server auth', 'client auth']),
    });
    expect(find(all, 'NetworkPolicy').spec.ingress[1].from).toEqual(STANDBY_MEMBERS);
  });

  test('replica mode: each cluster can reach the ports that it needs after a switchover', () => {
    const all = render({
      ...CLUSTERS.replicaTls.values,
      advertise: 'learner.example',
      switchover: {
        sourceMembers: 1,
        advertise: 'syncer.example',
        loadBalancer: { enabled: true },
      },
      tls: { peer: { issuer: { name: 'source' } }, standbyPeer: { issuer: { name: 'standby' } } },
    });
    expect(podOf(all).file.join(' ')).toMatch(
      /switchover-advertise-peer-urls: - https:..syncer.example:2580 - https:..syncer.example:2581 /,
    );
    expect(find(all, 'Service', 'east-etcd-syncer-switchover').spec).toMatchObject({
      type: 'LoadBalancer',
      ports: [{ port: 2580 }, { port: 2581 }],
    });
    const namesOf = (side: string) => find(all, 'Certificate', `east-etcd-syncer-${side}`).spec;
    expect(namesOf('peer').dnsNames).toContain('syncer.example');
    expect(namesOf('standby-peer').dnsNames).toContain('learner.example');
    const { ingress } = find(all, 'NetworkPolicy').spec;
    expect(ingress.slice(2, 4)).toEqual([
      { ports: [{ port: 'switchover-0' }, { port: 'switchover-1' }], from: ingress[0].from },
      { ports: [{ port: 'peer' }], from: STANDBY_MEMBERS },
    ]);
  });

  test('replica mode: a peer certificate for both clusters names the virtual members', () => {
    const all = render({
      ...CLUSTERS.replica.values,
      standby: { peers: 'https://s0:2380', advertise: '10.1.0.9' },
      tls: { peer: { issuer: { name: 'peers' } } },
    });
    expect(find(all, 'Certificate', 'east-etcd-syncer-peer').spec.ipAddresses).toEqual([
      '10.1.0.9',
    ]);
  });

  test.each([
    ['plain', /joins http:\S+ as a learner.* check\n.*port 2390.*member remove/s, /virtual/],
    ['watch', /watches https:.* check\n/s, /learner|2390|WARNING/],
    ['zookeeperQuorum', /observes the ZooKeeper ensemble at zk1/, /learner|2390|WARNING/],
    ['zookeeperClient', /as a client of zk1:2181, zk2:2181/, /learner|2390|WARNING/],
    ['replica', /leads the standby.*WARNING.*virtual members.*member remove/s, /writes to/],
  ] as const)('%s: the notes describe this source and mode', (kind, present, absent) => {
    const notes = notesOf(CLUSTERS[kind].values);
    expect(notes).toMatch(present);
    expect(notes).not.toMatch(absent);
  });

  test('released values that do not apply still render, and the notes name them', () => {
    const values = {
      ...CLUSTERS.plain.values,
      sourceKind: 'watch',
      loadBalancer: { enabled: true },
    };
    expect(notesOf(values)).toContain(
      'do not apply to this source and mode: advertise, loadBalancer.',
    );
  });

  test('it renders without the newer defaults, as `helm upgrade --reuse-values` does', () => {
    const { values } = CLUSTERS.certManager;
    const all = render({
      ...values,
      sourceKind: null,
      mode: null,
      zookeeper: null,
      maintenance: null,
      standby: null,
      tls: { ...values.tls, standbyPeer: null },
      networkPolicy: { ...values.networkPolicy, enabled: null, standbyMembers: null },
    });
    expect(all.map(({ spec }) => spec)).toEqual(render(values).map(({ spec }) => spec));
  });

  test("commands in a pod use the admin socket, which works without the cluster's DNS", () => {
    for (const { values } of Object.values(CLUSTERS))
      expect(containerOf(render(values)).env.map(({ name }) => name)).not.toContain(
        'ETCD_SYNCER_HTTP_URL',
      );
  });

  test('an existing release without TLS needs only three values', () => {
    const config = configOf(CLUSTERS.plain.values);
    expect(config).toMatchObject({
      sourceEndpoints: ['http://10.0.0.1:2379'],
      destEndpoints: ['http://standby-etcd:2379'],
      initialAdvertisePeerUrls: ['http://10.0.9.9:2390'],
      listenPeerUrls: ['http://0.0.0.0:2390'],
      dataDir: new DataDir('/data/etcd-syncer'),
      logMaxSize: 8 * 1024 ** 3,
      join: true,
      ha: true,
      afterPromote: true,
    });
    expect(config.peerCertFile).toBeUndefined();
  });

  test("options under `config` override the chart's defaults", () => {
    const values = { ...CLUSTERS.plain.values, config: { ha: false, 'dest-prefix': 'copy/' } };
    expect(configOf(values)).toMatchObject({ ha: false, destPrefix: 'copy/' });
  });

  test('the peer certificate has the names that etcd verifies', () => {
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

  test('the alerts and the dashboard match their files, scoped to this release', () => {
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
    ['an unknown value', { sorce: 'http://a:2379' }, /sorce/],
    ['no source', { source: '' }, /source is required: .* client URLs/],
    ['an option in camel case', { config: { destPrefix: 'a' } }, /destPrefix/],
    ['a mistyped option', { config: { 'dest-prefx': 'a' } }, /dest-prefx/],
    ['a mistyped option value', { config: { 'on-nonempty': 'purge' } }, /on-nonempty/],
    ['a mistyped source kind', { sourceKind: 'wach' }, /sourceKind/],
    ['no destination', { destination: '' }, /destination is required/],
    ['a mode under config', { config: { mode: 'replica' } }, /remove it, and set mode to replica/],
    [
      'a standby in mirror mode',
      { standby: { peers: 'http://s:2380' } },
      /peers needs mode: replica/,
    ],
    ['ZooKeeper ports for etcd', { zookeeper: { clientEndpoints: 'zk' } }, /needs sourceKind/],
    ['a policy without members', { networkPolicy: { enabled: true } }, /networkPolicy.members/],
  ])('%s is rejected with an error that names it', (_, more, reason) => {
    expect(() => render({ ...CLUSTERS.plain.values, ...more })).toThrow(reason);
  });

  test.each([
    ['replica', { replicas: 2, config: { ha: false } }, /several pods need ha/],
    ['replicaTls', { replicas: 2 }, /Use `loadBalancer`/],
    ['replicaHa', { standby: { peers: ['http://s0:2380'], advertise: 'a' } }, /Put \$\(POD_NAME\)/],
    ['replica', { sourceKind: 'watch' }, /needs sourceKind: raft/],
    ['replica', { standby: { peers: [] } }, /destination is required/],
    ['replica', { standby: { peers: ['s0:2380'] } }, /standby.peers/],
    ['replica', { standby: { peers: ['https://s0:2380'] } }, /set tls.standbyPeer/],
    ['replica', { tls: { standbyPeer: { secret: 'a' } } }, /would not be used/],
    ['replica', { config: { 'standby-listen-peer-urls': 'http://0.0.0.0:1' } }, /one URL more/],
    ['zookeeperClient', { replicas: 2 }, /need ZooKeeper's quorum ports/],
    ['zookeeperClient', { zookeeper: {} }, /source is required: .* quorum ports/],
  ] as const)('%s with %j is rejected', (kind, more, reason) => {
    expect(() => render({ ...CLUSTERS[kind].values, ...more })).toThrow(reason);
  });
});
