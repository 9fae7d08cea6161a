import { file, type OptionTable, type ValuesOf } from '../option.ts';
import { flag, list, peerUrl, word } from '../values.ts';

/** How the destination comes to have what the source has, and what --mode=replica needs for it. */
export const STANDBY_OPTIONS = {
  mode: {
    schema: word('mirror', 'replica'),
    default: 'mirror',
    placeholder: '<mode>',
    help: "mirror writes to any cluster through its client API; replica leads the raft of one that was started for it, whose members then have the source's own revisions: see replica-mode.md",
    commands: ['run'],
  },
  standbyPeers: {
    schema: list(peerUrl),
    default: [],
    placeholder: '<urls>',
    help: 'with --mode=replica: peer URLs of the real members of the standby, as its --initial-cluster has them',
    commands: ['run'],
  },
  standbyListenPeerUrls: {
    schema: list(peerUrl),
    default: [],
    placeholder: '<urls>',
    help: 'with --mode=replica: where to listen for our members of the standby, one URL for each of them',
    commands: ['run'],
  },
  standbyPeerTrustedCaFile: file(
    "with --mode=replica: CA of the standby's peer ports, both directions (default: --peer-trusted-ca-file)",
    ['run'],
  ),
  standbyPeerCertFile: file(
    'with --mode=replica: our certificate towards the standby, both directions (default: --peer-cert-file)',
    ['run'],
  ),
  standbyPeerKeyFile: file('key of --standby-peer-cert-file', ['run']),
  forwardWrites: {
    schema: flag,
    default: false,
    help: 'with --mode=replica: pass writes and keepalives of clients of the standby on to the source, so that clients can move before it',
    commands: ['run'],
  },
} as const satisfies OptionTable;

export interface StandbyConfig extends ValuesOf<typeof STANDBY_OPTIONS> {}
