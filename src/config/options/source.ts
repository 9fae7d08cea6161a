import { APPLIES } from '../../base/model/configuration.ts';
import { file, NEEDING, type OptionTable, secretFile, type ValuesOf } from '../option.ts';
import { count, electionTimeout, endpoint, list, peerUrl, text, word } from '../values.ts';

/** The cluster that is replicated from, and how its client API is reached. */
export const SOURCE_OPTIONS = {
  source: {
    schema: word('raft', 'watch', 'zookeeper'),
    default: 'raft',
    placeholder: '<kind>',
    help: "how the source is followed: raft takes a learner's seat in it, watch needs its client URLs alone, zookeeper observes a ZooKeeper ensemble",
    commands: NEEDING.source,
    appliesTo: APPLIES.always,
  },
  sourceName: {
    schema: text.regex(/^[\w.-]{1,64}$/, 'must be 1 to 64 letters, digits, dots or dashes'),
    default: 'zookeeper',
    placeholder: '<name>',
    help: 'stands for the ensemble, which has no ID of its own; of several that are replicated to one destination each needs another',
    commands: NEEDING.writing,
    appliesTo: ['zookeeper'],
  },
  sourceEndpoints: {
    schema: list(endpoint),
    default: [],
    placeholder: '<urls>',
    help: 'client URLs of the source: finds its members, adds the seat with --join; with --source=zookeeper the quorum ports of all servers: host, host:2888 or host:2888:3888',
    commands: NEEDING.source,
    appliesTo: APPLIES.always,
  },
  sourceClientEndpoints: {
    schema: list(endpoint),
    default: [],
    placeholder: '<urls>',
    help: 'where clients reach its servers: host, host:2181 or a zookeeper:// URL; check reads there and probe writes; run follows there, less exactly, when --source-endpoints is not given',
    commands: ['run', 'bootstrap', 'check', 'probe', 'promote'],
    appliesTo: ['zookeeper'],
  },
  sourceCacert: {
    ...file('CA that signed the client certificates of the source'),
    commands: NEEDING.source,
    appliesTo: APPLIES.always,
  },
  sourceCert: {
    ...file('client certificate for the source'),
    commands: NEEDING.source,
    appliesTo: APPLIES.always,
  },
  sourceKey: {
    ...secretFile('key of --source-cert'),
    commands: NEEDING.source,
    appliesTo: APPLIES.always,
  },
  sourceUser: {
    schema: text.optional(),
    placeholder: '<name>',
    secret: 'login',
    help: 'user at the source, for --join, check and leave; its password comes from --source-password-file, the environment, or `name:password`',
    commands: NEEDING.source,
    appliesTo: APPLIES.always,
  },
  sourcePasswordFile: {
    ...secretFile('file with the password of --source-user (or set ETCD_SYNCER_SOURCE_PASSWORD)'),
    commands: NEEDING.source,
    appliesTo: APPLIES.always,
    needs: { option: 'sourceUser' },
  },
  sourcePeers: {
    schema: list(peerUrl),
    default: [],
    placeholder: '<urls>',
    help: 'peer URLs of the source, instead of finding them through --source-endpoints',
    commands: NEEDING.seat,
    appliesTo: APPLIES.learner,
  },
  referenceMember: {
    schema: endpoint.optional(),
    placeholder: '<url>',
    help: 'client URL of the one member of the source that counts where members may disagree on an entry: it is asked what it made of it',
    commands: NEEDING.replication,
    appliesTo: ['raft'],
  },
  sourceElectionTimeout: {
    schema: electionTimeout,
    default: '1s',
    placeholder: '<duration>',
    help: "--election-timeout of the source's members, when it is not etcd's default: the least TTL of a lease follows from it",
    commands: NEEDING.replication,
    appliesTo: APPLIES.learner,
  },
  sourceMaxLearners: {
    schema: count,
    default: '1',
    placeholder: '<n>',
    help: "--max-learners of the source's members (3.6 and later)",
    commands: NEEDING.replication,
    appliesTo: APPLIES.learner,
  },
} as const satisfies OptionTable;

export interface SourceConfig extends ValuesOf<typeof SOURCE_OPTIONS> {}
