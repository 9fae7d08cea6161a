import { APPLIES } from '../../base/model/configuration.ts';
import { COMMANDS_USING, file, type OptionTable, secretFile, type ValuesOf } from '../option.ts';
import {
  count,
  electionTimeout,
  endpoint,
  list,
  peerUrl,
  rateLimit,
  text,
  word,
} from '../values.ts';

/** Options for the cluster that is read, and for connecting to it. */
export const SOURCE_OPTIONS = {
  source: {
    schema: text
      .regex(/^[^.:]*$/, 'is a kind of source, such as raft: put addresses in --source-endpoints')
      .pipe(word('raft', 'watch', 'zookeeper')),
    default: 'raft',
    placeholder: '<kind>',
    help: 'kind of source, not an address: raft joins it as a learner, watch uses only its client URLs, zookeeper reads an ensemble',
    commands: COMMANDS_USING.source,
    appliesTo: APPLIES.always,
  },
  sourceName: {
    schema: text.regex(/^[\w.-]{1,64}$/, 'must be 1 to 64 letters, digits, dots or dashes'),
    default: 'zookeeper',
    placeholder: '<name>',
    help: 'name that identifies the ensemble, since ZooKeeper has no cluster ID; must be unique among the ensembles that share a destination',
    commands: COMMANDS_USING.writing,
    appliesTo: ['zookeeper'],
  },
  sourceEndpoints: {
    schema: list(endpoint),
    default: [],
    placeholder: '<urls>',
    help: 'client URLs of the source, in order of preference; with --source=raft they are used to discover its members and for --join; with --source=zookeeper, the quorum ports of all servers: host, host:2888 or host:2888:3888',
    commands: COMMANDS_USING.source,
    appliesTo: APPLIES.always,
  },
  sourceClientEndpoints: {
    schema: list(endpoint),
    default: [],
    placeholder: '<urls>',
    help: 'client ports of the ZooKeeper servers: host, host:2181 or a zookeeper:// URL; used by check and probe; without --source-endpoints, run replicates through them, with weaker guarantees',
    commands: ['run', 'bootstrap', 'check', 'probe', 'promote'],
    appliesTo: ['zookeeper'],
  },
  sourceCacert: {
    ...file("CA bundle that verifies the source's server certificates"),
    commands: COMMANDS_USING.sourceClient,
    appliesTo: APPLIES.always,
  },
  sourceCert: {
    ...file('client certificate for the source'),
    commands: COMMANDS_USING.sourceClient,
    appliesTo: APPLIES.always,
  },
  sourceKey: {
    ...secretFile('private key for --source-cert'),
    commands: COMMANDS_USING.sourceClient,
    appliesTo: APPLIES.always,
  },
  sourceUser: {
    schema: text.optional(),
    placeholder: '<name>',
    secret: 'login',
    help: 'user at the source; set its password with --source-password-file, the environment, or `name:password` (visible in the process list)',
    commands: COMMANDS_USING.sourceClient,
    appliesTo: APPLIES.always,
  },
  sourcePasswordFile: {
    ...secretFile('file with the password of --source-user (or set ETCD_SYNCER_SOURCE_PASSWORD)'),
    commands: COMMANDS_USING.sourceClient,
    appliesTo: APPLIES.always,
    needs: { option: 'sourceUser' },
  },
  sourcePeers: {
    schema: list(peerUrl),
    default: [],
    placeholder: '<urls>',
    help: 'peer URLs of the source, in order of preference; each member is dialed at the first that reaches it, or else at the URLs that it advertises (default: discovered through --source-endpoints)',
    commands: [...COMMANDS_USING.learner, 'release'],
    appliesTo: APPLIES.learner,
  },
  compression: {
    schema: word('auto', 'on', 'off'),
    default: 'auto',
    placeholder: '<mode>',
    help: 'ask etcd for snapshots, key pages and watches in gzip, which costs it CPU: auto (where measurements show that the link is the limit and the data shrinks), on or off',
    commands: COMMANDS_USING.writing,
    appliesTo: APPLIES.etcdSource,
  },
  snapshotRateLimit: {
    schema: rateLimit,
    default: '0',
    placeholder: '<size>',
    help: 'bytes per second on the wire for all snapshots that are received or sent, such as 2MB/s or 16Mbit/s; log entries, key pages, the snapshot that cancels watches in a failover, and seeding within one site in replica mode are not limited; 0 = no limit',
    commands: COMMANDS_USING.replication,
    appliesTo: APPLIES.etcdSource,
  },
  referenceMember: {
    schema: endpoint.optional(),
    placeholder: '<url>',
    help: 'client URL of the source member whose data wins when members may disagree, in place of a majority',
    commands: COMMANDS_USING.replication,
    appliesTo: ['raft'],
  },
  sourceElectionTimeout: {
    schema: electionTimeout,
    default: '1s',
    placeholder: '<duration>',
    plausibleSeconds: { max: 30 },
    help: "--election-timeout of the source's members, if it is not etcd's default; it determines the minimum lease TTL",
    commands: COMMANDS_USING.replication,
    appliesTo: APPLIES.learner,
  },
  sourceMaxLearners: {
    schema: count,
    default: '1',
    placeholder: '<n>',
    help: "--max-learners of the source's members (3.6 and later)",
    commands: COMMANDS_USING.replication,
    appliesTo: APPLIES.learner,
  },
} as const satisfies OptionTable;

export interface SourceConfig extends ValuesOf<typeof SOURCE_OPTIONS> {}
