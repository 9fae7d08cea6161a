import { APPLIES } from '../../base/model/configuration.ts';
import { NEEDING, type OptionTable, type ValuesOf } from '../option.ts';
import { duration, flag, list, text, wholeSeconds, word } from '../values.ts';

const COPIES_ALL_KEYS =
  'the standby is an exact copy, and would receive every key under its own name';
const COPIES_ALL_USERS =
  "the standby is an exact copy, and would receive all of the source's users and roles";

/** Which keys, users and leases are replicated, and how they come out. */
export const REPLICATION_OPTIONS = {
  prefix: {
    schema: list(text),
    default: [],
    placeholder: '<prefixes>',
    help: 'replicate keys under these prefixes (default: all); with --source=watch also auto: those that --source-user may read',
    commands: NEEDING.destination,
    appliesTo: APPLIES.mirror,
    refusedIn: { replica: COPIES_ALL_KEYS },
  },
  excludePrefix: {
    schema: list(text.min(1)),
    default: [],
    placeholder: '<prefixes>',
    help: 'do not replicate keys under these prefixes',
    commands: NEEDING.destination,
    appliesTo: APPLIES.mirror,
    refusedIn: { replica: COPIES_ALL_KEYS },
  },
  destPrefix: {
    schema: text.optional(),
    placeholder: '<prefix>',
    help: 'what replaces --prefix at the destination',
    commands: NEEDING.destination,
    appliesTo: APPLIES.mirror,
    refusedIn: { replica: COPIES_ALL_KEYS },
  },
  noDestPrefix: {
    schema: flag,
    default: false,
    help: 'strip --prefix at the destination',
    commands: NEEDING.destination,
    appliesTo: APPLIES.mirror,
    refusedIn: { replica: COPIES_ALL_KEYS },
  },
  leaseTtlFloor: {
    schema: duration.pipe(wholeSeconds),
    default: '10m',
    placeholder: '<duration>',
    help: 'least TTL of leases at the destination: an outage of etcd-syncer shorter than it expires nothing; a new value holds for leases granted from then on; 0 = the TTL of the source',
    commands: NEEDING.replication,
    appliesTo: APPLIES.mirror,
  },
  auth: {
    schema: word('replicate', 'skip'),
    default: 'replicate',
    placeholder: '<mode>',
    help: "replicate users, roles and whether auth is on, or skip: leave the destination's alone",
    commands: NEEDING.writing,
    appliesTo: APPLIES.etcdMirror,
    fixedIn: { zookeeper: 'skip', replica: 'replicate' },
    refusedIn: { replica: COPIES_ALL_USERS },
  },
  destKeepUsers: {
    schema: list(text.min(1)),
    default: [],
    placeholder: '<names>',
    help: "users of the destination that are left as they are, beside --dest-user: the source's of the same name are not replicated",
    commands: NEEDING.writing,
    appliesTo: APPLIES.etcdMirror,
    needs: { option: 'auth', value: 'replicate' },
    refusedIn: { replica: COPIES_ALL_USERS },
  },
} as const satisfies OptionTable;

export interface ReplicationConfig extends ValuesOf<typeof REPLICATION_OPTIONS> {}
