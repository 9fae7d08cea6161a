import { APPLIES } from '../../base/model/configuration.ts';
import { file, NEEDING, type OptionTable, secretFile, type ValuesOf } from '../option.ts';
import { count, endpoint, flag, list, size, text, word } from '../values.ts';

/** The cluster that is replicated to. */
export const DESTINATION_OPTIONS = {
  destEndpoints: {
    schema: list(endpoint),
    default: [],
    placeholder: '<urls>',
    help: 'client URLs of the destination; in replica mode those of the standby, which only check and probe use',
    commands: NEEDING.destination,
    appliesTo: APPLIES.always,
  },
  destCacert: {
    ...file('CA that signed the certificates of the destination'),
    commands: NEEDING.destination,
    appliesTo: APPLIES.always,
    needs: { option: 'destEndpoints' },
  },
  destCert: {
    ...file('client certificate for the destination'),
    commands: NEEDING.destination,
    appliesTo: APPLIES.always,
    needs: { option: 'destEndpoints' },
  },
  destKey: {
    ...secretFile('key of --dest-cert'),
    commands: NEEDING.destination,
    appliesTo: APPLIES.always,
    needs: { option: 'destEndpoints' },
  },
  destUser: {
    schema: text.optional(),
    placeholder: '<name>',
    secret: 'login',
    help: 'user at the destination; its password comes from --dest-password-file, the environment, or `name:password`',
    commands: NEEDING.destination,
    appliesTo: APPLIES.always,
    needs: { option: 'destEndpoints' },
  },
  destPasswordFile: {
    ...secretFile('file with the password of --dest-user (or set ETCD_SYNCER_DEST_PASSWORD)'),
    commands: NEEDING.destination,
    appliesTo: APPLIES.always,
    needs: { option: 'destUser' },
  },
  onNonempty: {
    schema: word('refuse', 'merge', 'prune'),
    default: 'refuse',
    placeholder: '<mode>',
    help: 'destination not empty at the first start: refuse, merge (keep foreign keys, also at later starts) or prune (delete them, also at a later start)',
    commands: NEEDING.writing,
    appliesTo: APPLIES.mirror,
  },
  checkpointPrefix: {
    schema: text.min(1),
    default: '__etcd_syncer__/',
    placeholder: '<prefix>',
    help: 'where positions are kept at the destination; keys under it are never replicated',
    commands: NEEDING.destination,
    appliesTo: APPLIES.always,
  },
  destIsClone: {
    schema: flag,
    default: false,
    help: 'the destination is not the cluster of the same ID that is replicated to the source, but a clone of it at the end of a chain: go on in spite of PAIR_REVERSED',
    commands: NEEDING.replication,
    appliesTo: APPLIES.etcdMirror,
  },
  maxTxnOps: {
    schema: count,
    default: '128',
    placeholder: '<n>',
    help: "the destination's limit of operations in a transaction",
    commands: NEEDING.replication,
    appliesTo: APPLIES.mirror,
  },
  maxRequestBytes: {
    schema: size,
    default: '1.5MiB',
    placeholder: '<size>',
    help: "the destination's limit of request bytes",
    commands: NEEDING.replication,
    appliesTo: APPLIES.mirror,
  },
} as const satisfies OptionTable;

export interface DestinationConfig extends ValuesOf<typeof DESTINATION_OPTIONS> {}
