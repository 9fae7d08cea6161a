import { APPLIES } from '../../base/model/configuration.ts';
import { DEFAULT_CHECKPOINT_PREFIX } from '../../checkpoint/copies.ts';
import { COMMANDS_USING, file, type OptionTable, secretFile, type ValuesOf } from '../option.ts';
import { count, endpoint, flag, list, size, text, word } from '../values.ts';

/** Options for the cluster that is written to. */
export const DESTINATION_OPTIONS = {
  destEndpoints: {
    schema: list(endpoint),
    default: [],
    placeholder: '<urls>',
    help: 'client URLs of the destination',
    commands: COMMANDS_USING.destinationClient,
    appliesTo: APPLIES.pair,
  },
  destCacert: {
    ...file("CA bundle that verifies the destination's server certificates"),
    commands: COMMANDS_USING.destinationClient,
    appliesTo: APPLIES.pair,
    needs: { option: 'destEndpoints' },
  },
  destCert: {
    ...file('client certificate for the destination'),
    commands: COMMANDS_USING.destinationClient,
    appliesTo: APPLIES.pair,
    needs: { option: 'destEndpoints' },
  },
  destKey: {
    ...secretFile('private key for --dest-cert'),
    commands: COMMANDS_USING.destinationClient,
    appliesTo: APPLIES.pair,
    needs: { option: 'destEndpoints' },
  },
  destUser: {
    schema: text.optional(),
    placeholder: '<name>',
    secret: 'login',
    help: 'user at the destination; set its password with --dest-password-file, the environment, or `name:password` (visible in the process list)',
    commands: COMMANDS_USING.destinationClient,
    appliesTo: APPLIES.pair,
    needs: { option: 'destEndpoints' },
  },
  destPasswordFile: {
    ...secretFile('file with the password of --dest-user (or set ETCD_SYNCER_DEST_PASSWORD)'),
    commands: COMMANDS_USING.destinationClient,
    appliesTo: APPLIES.pair,
    needs: { option: 'destUser' },
  },
  onNonempty: {
    schema: word('refuse', 'merge', 'prune'),
    default: 'refuse',
    placeholder: '<mode>',
    help: 'what to do if the destination is not empty at the first start: refuse, merge (keep keys that the source does not have) or prune (delete them); merge and prune also apply to later starts',
    commands: COMMANDS_USING.writing,
    appliesTo: APPLIES.mirror,
  },
  compactStandby: {
    schema: flag,
    default: false,
    help: 'compact a dedicated standby whenever its history has used an eighth of its remaining quota; after a promotion, only once it has used half of its quota; a shared or rehearsing cluster is left alone',
    commands: ['run'],
    appliesTo: APPLIES.mirror,
  },
  checkpointPrefix: {
    schema: text.min(1),
    default: DEFAULT_CHECKPOINT_PREFIX,
    placeholder: '<prefix>',
    help: 'prefix under which the replication checkpoint is stored at the standby; keys under it are never replicated',
    commands: COMMANDS_USING.destinationClient,
    appliesTo: APPLIES.pair,
  },
  destIsClone: {
    schema: flag,
    default: false,
    help: 'skip the replication loop check (PAIR_REVERSED); for a destination at the end of a chain that is a clone of an upstream cluster and shares its ID',
    commands: COMMANDS_USING.replication,
    appliesTo: APPLIES.etcdMirror,
  },
  maxTxnOps: {
    schema: count,
    default: '128',
    placeholder: '<n>',
    help: "maximum operations per transaction; set it if the standby's --max-txn-ops is lower, since a higher one is detected",
    commands: COMMANDS_USING.replication,
    appliesTo: APPLIES.mirror,
  },
  maxRequestBytes: {
    schema: size,
    default: '1.5MiB',
    placeholder: '<size>',
    help: "maximum request size; set it if the standby's --max-request-bytes is lower, since a higher one is detected",
    commands: COMMANDS_USING.replication,
    appliesTo: APPLIES.mirror,
  },
} as const satisfies OptionTable;

export interface DestinationConfig extends ValuesOf<typeof DESTINATION_OPTIONS> {}
