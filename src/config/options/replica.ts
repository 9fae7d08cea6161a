import { APPLIES } from '../../base/model/configuration.ts';
import { file, NEEDING, type OptionTable, secretFile, type ValuesOf } from '../option.ts';
import { flag, list, peerUrl, word } from '../values.ts';

const NOT_FORWARDED =
  'writes at the destination would succeed there and never reach the source; only --mode=replica forwards them';

/** How the destination comes to have what the source has, and what --mode=replica needs for it. */
export const STANDBY_OPTIONS = {
  mode: {
    schema: word('mirror', 'replica'),
    default: 'mirror',
    placeholder: '<mode>',
    help: "mirror writes to any cluster through its client API; replica leads the raft of one that was started for it, whose members then have the source's own revisions: see replica-mode.md",
    commands: NEEDING.destination,
    appliesTo: APPLIES.always,
  },
  standbyPeers: {
    schema: list(peerUrl),
    default: [],
    placeholder: '<urls>',
    help: 'peer URLs of the real members of the standby, as its --initial-cluster has them',
    commands: NEEDING.standby,
    appliesTo: ['replica'],
  },
  standbyListenPeerUrls: {
    schema: list(peerUrl),
    default: [],
    placeholder: '<urls>',
    help: 'where to listen for our members of the standby, one URL for each of them',
    commands: ['run'],
    appliesTo: ['replica'],
  },
  standbyPeerTrustedCaFile: {
    ...file("CA of the standby's peer ports, both directions (default: --peer-trusted-ca-file)"),
    commands: NEEDING.standby,
    appliesTo: ['replica'],
  },
  standbyPeerCertFile: {
    ...file('our certificate towards the standby, both directions (default: --peer-cert-file)'),
    commands: NEEDING.standby,
    appliesTo: ['replica'],
  },
  standbyPeerKeyFile: {
    ...secretFile('key of --standby-peer-cert-file'),
    commands: NEEDING.standby,
    appliesTo: ['replica'],
  },
  forwardWrites: {
    schema: flag,
    default: false,
    help: 'pass writes and keepalives of clients of the standby on to the source, so that clients can move before it',
    commands: ['run'],
    appliesTo: ['replica'],
    refusedIn: { raft: NOT_FORWARDED, watch: NOT_FORWARDED, zookeeper: NOT_FORWARDED },
  },
} as const satisfies OptionTable;

export interface StandbyConfig extends ValuesOf<typeof STANDBY_OPTIONS> {}
