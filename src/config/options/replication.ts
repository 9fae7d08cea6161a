import { APPLIES } from '../../base/model/configuration.ts';
import { COMMANDS_USING, type OptionTable, type ValuesOf } from '../option.ts';
import { duration, flag, list, text, wholeSeconds, word } from '../values.ts';

const COPIES_ALL_KEYS =
  'the standby is an exact copy, and would receive every key under its own name';
const COPIES_ALL_USERS =
  "the standby is an exact copy, and would receive all of the primary's users and roles";

/**
 * Options that select which keys, users and leases are replicated, and how they appear at the
 * destination.
 */
export const REPLICATION_OPTIONS = {
  prefix: {
    schema: list(text),
    default: [],
    placeholder: '<prefixes>',
    help: 'replicate keys under these prefixes (default: all); with --source=watch, `auto` selects those that --source-user may read',
    commands: COMMANDS_USING.destination,
    appliesTo: APPLIES.mirror,
    refusedIn: { replica: COPIES_ALL_KEYS },
  },
  excludePrefix: {
    schema: list(text.min(1)),
    default: [],
    placeholder: '<prefixes>',
    help: 'do not replicate keys under these prefixes',
    commands: COMMANDS_USING.destination,
    appliesTo: APPLIES.mirror,
    refusedIn: { replica: COPIES_ALL_KEYS },
  },
  destPrefix: {
    schema: text.optional(),
    placeholder: '<prefix>',
    help: 'prefix that replaces --prefix at the destination',
    commands: COMMANDS_USING.destination,
    appliesTo: APPLIES.mirror,
    refusedIn: { replica: COPIES_ALL_KEYS },
  },
  noDestPrefix: {
    schema: flag,
    default: false,
    help: 'strip --prefix at the destination',
    commands: COMMANDS_USING.destination,
    appliesTo: APPLIES.mirror,
    refusedIn: { replica: COPIES_ALL_KEYS },
  },
  leaseTtlFloor: {
    schema: duration.pipe(wholeSeconds),
    default: '10m',
    placeholder: '<duration>',
    plausibleSeconds: { min: 60, unit: 'm' },
    help: "minimum TTL of leases at the standby, so that they survive a shorter outage of etcd-syncer; a new value applies only to leases granted afterwards; 0 = use the primary's TTL",
    commands: COMMANDS_USING.replication,
    appliesTo: APPLIES.mirror,
  },
  auth: {
    schema: word('replicate', 'skip'),
    default: 'replicate',
    placeholder: '<mode>',
    help: "replicate (copy users, roles and whether auth is enabled) or skip (leave the standby's unchanged)",
    commands: COMMANDS_USING.writing,
    appliesTo: APPLIES.etcdMirror,
    fixedIn: { zookeeper: 'skip', replica: 'replicate' },
    refusedIn: { replica: COPIES_ALL_USERS },
  },
  destKeepUsers: {
    schema: list(text.min(1)),
    default: [],
    placeholder: '<names>',
    help: 'destination users to leave unchanged, in addition to --dest-user; source users with these names are not replicated',
    commands: COMMANDS_USING.writing,
    appliesTo: APPLIES.etcdMirror,
    needs: { option: 'auth', value: 'replicate' },
    refusedIn: { replica: COPIES_ALL_USERS },
  },
} as const satisfies OptionTable;

export interface ReplicationConfig extends ValuesOf<typeof REPLICATION_OPTIONS> {}
