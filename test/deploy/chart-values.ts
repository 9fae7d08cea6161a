export const CHART = 'deploy/helm/etcd-syncer';

export interface ClusterKind {
  readonly values: Readonly<Record<string, unknown>>;
  /** Secrets that must exist before the chart is installed. */
  readonly secrets: readonly string[];
}

const HTTPS = { source: ['https://a:2379', 'https://b:2379'], destination: 'https://c:2379' };
export const MEMBERS = [{ ipBlock: { cidr: '10.0.0.0/24' } }];
export const STANDBY_MEMBERS = [{ ipBlock: { cidr: '10.1.0.0/24' } }];

/** Adds what only a new installation needs. */
export function forInstallation(values: ClusterKind['values']): ClusterKind['values'] {
  return { mode: 'mirror', networkPolicy: { members: MEMBERS }, ...values };
}

/** The kinds of clusters that the chart is rendered for. */
export const CLUSTERS = {
  plain: {
    values: {
      source: 'http://10.0.0.1:2379',
      destination: 'http://standby-etcd:2379',
      advertise: '10.0.9.9',
    },
    secrets: [],
  },
  secrets: {
    values: {
      ...HTTPS,
      replicas: 2,
      tokenSecret: 'operator',
      passwordsSecret: 'passwords',
      config: { 'dest-user': 'root', 'http-client-ca-file': '/secrets/operators/ca.crt' },
      secrets: ['operators'],
      tls: {
        source: { secret: 'source-tls' },
        destination: { secret: 'destination-ca', clientCertificate: false },
        peer: { secret: 'peer-tls' },
      },
      networkPolicy: {
        members: [{ podSelector: { matchLabels: { 'app.kubernetes.io/name': 'etcd' } } }],
      },
    },
    secrets: ['operator', 'operators', 'source-tls', 'destination-ca', 'peer-tls'],
  },
  certManager: {
    values: {
      ...HTTPS,
      replicas: 2,
      advertise: '$(POD_NAME).standby.example',
      tls: {
        source: { issuer: { name: 'etcd', kind: 'ClusterIssuer' } },
        destination: { issuer: { name: 'standby' } },
        peer: { issuer: { name: 'etcd-peers' }, addresses: ['10.0.0.7'] },
      },
      loadBalancer: { enabled: true, annotations: { 'dns.example/name': '$(POD_NAME).standby' } },
      networkPolicy: { members: MEMBERS },
      monitoring: {
        enabled: true,
        labels: { release: 'prometheus' },
        docsUrl: 'https://git.example/etcd-syncer/docs/',
      },
    },
    secrets: [],
  },
  watch: {
    values: {
      ...HTTPS,
      sourceKind: 'watch',
      replicas: 2,
      tls: { source: { secret: 'source-tls' }, peer: { issuer: { name: 'http' } } },
      networkPolicy: { enabled: true },
    },
    secrets: ['source-tls'],
  },
  zookeeperQuorum: {
    values: {
      sourceKind: 'zookeeper',
      source: ['zk1', 'zk2:2889:3888'],
      zookeeper: { clientEndpoints: 'zk1,zk2' },
      destination: 'http://c:2379',
      replicas: 2,
      networkPolicy: { enabled: true },
    },
    secrets: [],
  },
  zookeeperClient: {
    values: {
      sourceKind: 'zookeeper',
      zookeeper: { clientEndpoints: ['zk1:2181', 'zk2:2181'] },
      destination: 'http://c:2379',
      networkPolicy: { enabled: true },
    },
    secrets: [],
  },
  adopted: {
    values: { mode: 'replica', source: 'http://a:2379', destination: 'http://c:2379' },
    secrets: [],
  },
  adoptedHa: {
    values: {
      mode: 'replica',
      ...HTTPS,
      replicas: 2,
      advertise: '$(POD_NAME).standby.example',
      loadBalancer: { enabled: true },
      tls: {
        source: { secret: 'source-tls' },
        destination: { secret: 'standby-tls' },
        peer: { issuer: { name: 'source' } },
        standbyPeer: { issuer: { name: 'standby' } },
      },
      networkPolicy: { members: MEMBERS, standbyMembers: STANDBY_MEMBERS },
    },
    secrets: ['source-tls', 'standby-tls'],
  },
  replica: {
    values: { mode: 'replica', source: 'http://a:2379', standby: { peers: ['http://s0:2380'] } },
    secrets: [],
  },
  replicaHa: {
    values: {
      mode: 'replica',
      source: 'http://a:2379',
      replicas: 2,
      standby: {
        peers: ['https://s0:2380', 'https://s1:2380', 'https://s2:2380'],
        advertise: '$(POD_NAME).standby.example',
      },
      loadBalancer: { enabled: true },
      tls: { standbyPeer: { issuer: { name: 'standby' } } },
      networkPolicy: { members: MEMBERS },
    },
    secrets: [],
  },
  replicaHaSwitchover: {
    values: {
      mode: 'replica',
      source: 'https://a:2379',
      replicas: 2,
      advertise: '$(POD_NAME).learner.example',
      standby: { peers: ['https://s0:2380', 'https://s1:2380', 'https://s2:2380'] },
      switchover: { sourceMembers: 3, advertise: '$(POD_NAME).switchover.example' },
      loadBalancer: { enabled: true },
      tls: { peer: { issuer: { name: 'source' } }, standbyPeer: { issuer: { name: 'standby' } } },
      networkPolicy: { members: MEMBERS, standbyMembers: STANDBY_MEMBERS },
    },
    secrets: [],
  },
  replicaTls: {
    values: {
      mode: 'replica',
      ...HTTPS,
      passwordsSecret: 'passwords',
      config: { 'source-user': 'root', 'forward-writes': true },
      standby: {
        peers: ['https://s0:2380', 'https://s1:2380', 'https://s2:12380'],
        advertise: 'syncer.standby.example',
        loadBalancer: { enabled: true },
      },
      tls: {
        source: { secret: 'source-tls' },
        destination: { secret: 'standby-tls' },
        peer: { secret: 'peer-tls' },
        standbyPeer: { issuer: { name: 'standby-peers' } },
      },
      networkPolicy: { members: MEMBERS, standbyMembers: STANDBY_MEMBERS },
      monitoring: { enabled: true },
    },
    secrets: ['source-tls', 'standby-tls', 'peer-tls'],
  },
} as const satisfies Readonly<Record<string, ClusterKind>>;
