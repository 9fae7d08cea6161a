import type { ModeName } from '../../../src/base/model/configuration.ts';
import type { Config } from '../../../src/config/options.ts';
import type { AssessedStatus, Status } from '../../../src/server/status/status.ts';
import { withCompleteCommands } from '../../../src/server/status/text/suggestions.ts';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import { RECORDED_STATES, type RecordedState, recorded } from './recorded-states.ts';

/* Every situation that `status` has to explain: the recorded states, and variations of them. */

const DATA_DIR = '/var/lib/etcd-syncer';
export const SERVICE_FLAGS = { dataDir: DATA_DIR, config: '/etc/etcd-syncer/config.yaml' };

function securedCluster(side: string, network: string) {
  return {
    [`${side}Endpoints`]: [1, 2, 3].map(host => `https://${network}.${host}:2379`),
    [`${side}Cacert`]: `/etc/etcd-syncer/config.credentials/${side}-ca.crt`,
    [`${side}Cert`]: `/etc/etcd-syncer/config.credentials/${side}.crt`,
    [`${side}Key`]: `/run/credentials/etcd-syncer.service/init-${side}-key`,
    [`${side}User`]: 'root',
  };
}

/** The packaged service with TLS and auth, whose suggested commands are the longest. */
const CONFIG = {
  dataDir: new DataDir(DATA_DIR),
  serviceFlags: SERVICE_FLAGS,
  ...securedCluster('source', '10.0.0'),
  ...securedCluster('dest', '10.1.0'),
} as Config;

type Change = (status: Status) => Partial<Status>;

export function secured(mode: ModeName, state: RecordedState, change?: Change): AssessedStatus {
  return withCompleteCommands(recorded(mode, state, change).status, CONFIG);
}

export function failedWith(code: string, message: string): Partial<Status> {
  return { last_errors: [{ at: '2100-01-01T00:00:00.000Z', code, message }] };
}

function withMembers(
  { member_lists }: Status,
  side: 'source' | 'destination',
  change: (name: string) => object,
) {
  const list = member_lists![side];
  const members = list.members.map(member => ({ ...member, ...change(member.name) }));
  return { member_lists: { ...member_lists!, [side]: { ...list, members } } };
}

const primaryDown: Change = status => ({
  ...withMembers(status, 'source', () => ({ responds: false })),
  source: {
    ...status.source,
    connected: false,
    silent_seconds: 15,
    peers: status.source.peers.map(peer => ({
      ...peer,
      msgappStream: false,
      messageStream: false,
    })),
  },
});

function oldPrimaryIs(old_source: Status['old_source']): Change {
  return status => ({ ...withMembers(status, 'source', () => ({ responds: true })), old_source });
}

function switchingOver(step: 'fencing' | 'promoting', step_seconds: number): Change {
  const attempt = { step, step_seconds, from: 'a', to: 'b', started_at: '2027-01-01T16:17:00Z' };
  return () => ({ switchover: { count: 0, reversed: false, attempt } });
}

const ACTIVE = { name: 'one', url: 'https://10.1.0.4:9380' };
const PASSIVE = { role: 'passive', replica: 'two', takeovers: 0 } as const;
const WARM = { warm: true, durable: 2018, confirmed: 2018, lag_entries: 0 };
const LONG_ERROR =
  'https://etcd-0.etcd.production.svc.cluster.local:2380: connect ECONNREFUSED; '.repeat(12);

const ZOOKEEPER: Change = ({ source, member_lists }) => ({
  source: { ...source, kind: 'zookeeper', peers: source.peers.slice(0, 1) },
  member_lists: {
    ...member_lists!,
    source: { endpoints: ['zk-0:2181', 'zk-1:2181', 'zk-2:2181'], members: [] },
  },
  zookeeper: {
    way: 'observer',
    nodes: 7_000,
    sessions: 20,
    closed_nodes: 3,
    digests_equal: 900,
    digest_mismatches: 0,
    digest_differs: false,
    without_digest: 0,
    snapshots: 1,
  },
});
const WATCH: Change = ({ source }) => ({
  source: { ...source, kind: 'watch', peers: source.peers.slice(0, 1) },
  watch: { comparisons: 2, all_leases: false, auth: false },
});

export const CLIENTS = [
  { kind: 'proxies', clients: 'any grpc-proxy', reason: 'it has a cache' },
  { kind: 'tokens', clients: 'older clients', reason: 'their JWTs are rejected' },
  {
    kind: 'discovery',
    clients: 'Patroni, unless set up to stay at one address',
    reason: "clients that discover the members keep using the old primary's",
    remedy: 'set use_proxies: true in Patroni',
  },
] as const;

const manyProblems: Change = status => ({
  restarts: CLIENTS,
  config_error: `--dest-endpoints lists members of two clusters: ${LONG_ERROR}`,
  api_servers_rejected: true,
  audit: { seconds: 1, changed_keys: 4, examples: ['/a'], comparing_all: false },
  keys: { kubernetes: true, unmatched: 'no key at the primary matches --prefix=/app/*' },
  positions: { ...status.positions, source_revision: 9_000_000 },
  auth_held: [{ code: 'AUTH_HELD', what: 'add user a', subject: 'user:a', since: '' }],
  dns: [
    {
      name: 'etcd.example.com',
      reason: 'ENOTFOUND',
      addresses: ['10.0.0.1'],
    },
  ],
  tasks: [{ step: 'comparing all keys', detail: '6.0 s so far', seconds: 6 }],
});

const longNames: Change = status => {
  const rename = (name: string) => ({
    name: `ip-10-120-33-17.eu-central-1.compute.internal-production-control-plane-${name}`,
  });
  return withMembers(
    { ...status, ...withMembers(status, 'source', rename) },
    'destination',
    rename,
  );
};

const VARIATIONS: Readonly<Record<string, readonly [ModeName, RecordedState, Change]>> = {
  'watch-healthy': ['mirror', 'healthy', WATCH],
  'watch-source-down': ['mirror', 'source-down', WATCH],
  'zookeeper-healthy': ['mirror', 'healthy', ZOOKEEPER],
  'zookeeper-source-down': ['mirror', 'source-down', ZOOKEEPER],
  'zookeeper-promoted': ['mirror', 'promoted', ZOOKEEPER],
  seeding: [
    'mirror',
    'healthy',
    () => ({
      phase: 'bootstrapping',
      replicated_at: undefined,
      failover: { answer: 'no', reason: 'the standby does not have a complete snapshot yet' },
      tasks: [{ step: 'copying keys', detail: '40,000 of 100,000, 9 s left', seconds: 6 }],
    }),
  ],
  stopped: [
    'mirror',
    'healthy',
    () => ({
      phase: 'stopped',
      ...failedWith('SEAT_REMOVED', 'learner 749ff613674b9cd1 was removed from the source'),
    }),
  ],
  'stopped-long-error': [
    'mirror',
    'healthy',
    () => ({ phase: 'stopped', ...failedWith('SOURCE_HISTORY_DIVERGED', LONG_ERROR) }),
  ],
  'peer-ports-closed': [
    'replica',
    'source-down',
    () => ({ source_serving: { revision: 1_700, members: ['1d354eaecf389edd'] } }),
  ],
  'source-rejects-certificate': [
    'replica',
    'source-down',
    () => failedWith('TLS_EXPIRED', 'certificate has expired'),
  ],
  'both-down': ['replica', 'standby-down', primaryDown],
  'rehearsing-source-down': ['replica', 'rehearsing', primaryDown],
  'rehearsal-end-interrupted': [
    'replica',
    'rehearsing',
    () => ({ undo: { step: 'saving', started_at: '2026-12-31T18:37:20Z', interrupted: true } }),
  ],
  'promotion-interrupted': [
    'mirror',
    'promoted',
    ({ promotion }) => ({
      phase: 'promoting',
      old_source: undefined,
      promotion: {
        ...promotion!,

        error: { code: 'DEST_UNREACHABLE', message: 'the standby did not respond within 30 s' },
      },
    }),
  ],
  'promoted-old-primary-fenced': [
    'replica',
    'promoted',
    oldPrimaryIs({ state: 'fenced', seconds: 1 }),
  ],
  'promoted-old-primary-writable': [
    'replica',
    'promoted',
    oldPrimaryIs({ state: 'writable', seconds: 1 }),
  ],
  'promoted-new-primary-down': [
    'mirror',
    'promoted',
    status => withMembers(status, 'destination', () => ({ responds: false })),
  ],
  failback: [
    'replica',
    'promoted',
    status => ({
      ...oldPrimaryIs({ state: 'fenced', seconds: 1 })(status),
      switchover: {
        count: 0,
        reversed: false,
        failback: { step: 'saving', from: 'a', to: 'b', started_at: '2027-01-01T16:22:00Z' },
      },
    }),
  ],
  switchover: ['replica', 'healthy', switchingOver('fencing', 1)],
  'switchover-stuck': ['replica', 'healthy', switchingOver('promoting', 45)],
  'ha-active': [
    'replica',
    'healthy',
    () => ({ ha: { role: 'writer', replica: 'one', takeovers: 0, passive_instances: 1 } }),
  ],
  'ha-passive': [
    'replica',
    'healthy',
    () => ({ phase: 'passive', ha: { ...PASSIVE, writer: ACTIVE, passive: WARM } }),
  ],
  'ha-passive-source-down': [
    'replica',
    'source-down',
    () => ({ phase: 'passive', ha: { ...PASSIVE, writer: ACTIVE, passive: WARM } }),
  ],
  'ha-none-active': [
    'mirror',
    'restarted',
    () => ({
      phase: 'passive',
      ha: {
        ...PASSIVE,
        blocker: { side: 'source', code: 'SOURCE_UNREACHABLE', message: LONG_ERROR },
      },
    }),
  ],
  'index-gap': [
    'replica',
    'healthy',
    ({ replica }) => ({
      replica: {
        ...replica!,
        problems: [
          {
            code: 'STANDBY_INDEX_GAP',
            text: 'simple tokens of the standby are 1,074 raft entries ahead of the primary',
          },
        ],
      },
    }),
  ],
  'found-clients': ['replica', 'source-down', () => ({ restarts: CLIENTS })],
  'many-problems': ['mirror', 'healthy', manyProblems],
  'many-problems-standby-down': ['mirror', 'standby-down', manyProblems],
  'long-names': [
    'replica',
    'source-down',
    status => ({ ...manyProblems(status), ...longNames(status) }),
  ],
};

export const SITUATIONS: Readonly<Record<string, () => AssessedStatus>> = Object.fromEntries([
  ...(['mirror', 'replica'] as const).flatMap(mode =>
    RECORDED_STATES.map(state => [`${mode}-${state}`, () => secured(mode, state)] as const),
  ),
  ...Object.entries(VARIATIONS).map(([name, args]) => [name, () => secured(...args)] as const),
]);
