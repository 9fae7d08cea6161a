import { APPLIES } from '../../base/model/configuration.ts';
import { COMMANDS_USING, file, type OptionTable, secretFile, type ValuesOf } from '../option.ts';
import { flag, list, peerUrl, portRange, word } from '../values.ts';

const NO_STANDBY = 'add --dest-endpoints for a standby, or omit --mode for an archive alone';
const NOT_FORWARDED =
  'writes at the standby would succeed there and never reach the primary; only --mode=replica forwards them';

/**
 * The --mode option, and the options for replica mode, in which etcd-syncer is the raft leader of
 * the destination cluster (the standby).
 */
export const REPLICA_OPTIONS = {
  mode: {
    schema: word('mirror', 'replica'),
    default: 'mirror',
    placeholder: '<mode>',
    help: "mirror writes to any cluster as a client; replica, which the guides assume, leads a new, empty cluster, which then has the primary's revisions",
    commands: COMMANDS_USING.destinationClient,
    appliesTo: APPLIES.pair,
    refusedIn: { archive: NO_STANDBY, 'archive-watch': NO_STANDBY },
  },
  virtualMemberPorts: {
    schema: portRange.optional(),
    placeholder: '<first-last>',
    help: "ports for etcd-syncer's virtual members on the learner's host, which both clusters must reach; clusters of up to n members need 2n + 2 (default: the 12 ports after the learner's)",
    commands: ['run'],
    appliesTo: ['replica'],
  },
  standbyPeers: {
    schema: list(peerUrl),
    default: [],
    placeholder: '<urls>',
    help: "peer URLs of the standby's real members (default: found through --dest-endpoints)",
    commands: COMMANDS_USING.standby,
    appliesTo: ['replica'],
  },
  standbyListenPeerUrls: {
    schema: list(peerUrl),
    default: [],
    placeholder: '<urls>',
    help: "URLs to listen on for etcd-syncer's virtual members of the standby, one for each (default: from --virtual-member-ports)",
    commands: ['run'],
    appliesTo: ['replica'],
  },
  standbyAdvertisePeerUrls: {
    schema: list(peerUrl),
    default: [],
    placeholder: '<urls>',
    help: "URLs at which the standby's members reach those ports (default: --standby-listen-peer-urls if that is set, or else at the learner's advertised host)",
    commands: ['run'],
    appliesTo: ['replica'],
  },
  standbyPeerTrustedCaFile: {
    ...file(
      "CA bundle that verifies the standby's members on inbound and outbound peer connections, in mirror mode after a failback (default: --peer-trusted-ca-file)",
    ),
    commands: COMMANDS_USING.standby,
    appliesTo: APPLIES.learnerPair,
  },
  standbyPeerCertFile: {
    ...file(
      'certificate for inbound and outbound peer connections with the standby (default: --peer-cert-file)',
    ),
    commands: COMMANDS_USING.standby,
    appliesTo: APPLIES.learnerPair,
  },
  standbyPeerKeyFile: {
    ...secretFile('private key for --standby-peer-cert-file'),
    commands: COMMANDS_USING.standby,
    appliesTo: APPLIES.learnerPair,
  },
  switchoverListenPeerUrls: {
    schema: list(peerUrl),
    default: [],
    placeholder: '<urls>',
    help: 'URLs to listen on for the virtual members that a switchover gives the source: one more than it has voting members (default: from --virtual-member-ports)',
    commands: ['run'],
    appliesTo: ['replica'],
  },
  switchoverAdvertisePeerUrls: {
    schema: list(peerUrl),
    default: [],
    placeholder: '<urls>',
    help: "URLs at which the source's members reach those ports (default: --switchover-listen-peer-urls if that is set, or else at the learner's advertised host)",
    commands: ['run'],
    appliesTo: ['replica'],
  },
  forwardWrites: {
    schema: flag,
    default: false,
    help: "forward writes and keepalives from the standby's clients to the primary, so that clients can move before the promotion; if it is unset, a switchover or failback turns it on, provided that the new primary accepts every credential that the old one does",
    commands: ['run'],
    appliesTo: ['replica'],
    refusedIn: { raft: NOT_FORWARDED, watch: NOT_FORWARDED, zookeeper: NOT_FORWARDED },
  },
} as const satisfies OptionTable;

export interface ReplicaModeConfig extends ValuesOf<typeof REPLICA_OPTIONS> {}
