import { file, NEEDING, type OptionTable, type ValuesOf } from '../option.ts';
import { dialedPeerUrl, flag, list, peerUrl, text } from '../values.ts';

/** Our member at the source: its peer port, its certificate and its name. */
export const SEAT_OPTIONS = {
  listenPeerUrls: {
    schema: list(peerUrl),
    default: ['http://127.0.0.1:2390'],
    placeholder: '<urls>',
    help: 'where to listen for the members of the source',
    commands: NEEDING.seat,
  },
  initialAdvertisePeerUrls: {
    schema: list(dialedPeerUrl),
    default: [],
    placeholder: '<urls>',
    help: 'how the members reach us: the peer URLs of the seat (default: --listen-peer-urls)',
    commands: NEEDING.seat,
  },
  peerTrustedCaFile: file(
    'CA of the peer port, both directions; with it, members must show a certificate',
    NEEDING.seat,
  ),
  peerCertFile: file('certificate of the peer port, both directions', NEEDING.seat),
  peerKeyFile: file('key of --peer-cert-file', NEEDING.seat),
  peerCertAllowedCn: {
    schema: list(text),
    default: [],
    placeholder: '<names>',
    help: 'common names of the certificates that members may show at the peer port (default: any of the CA)',
    commands: NEEDING.replication,
  },
  peerCertAllowedHostname: {
    schema: list(text),
    default: [],
    placeholder: '<hosts>',
    help: 'instead of --peer-cert-allowed-cn: hosts or addresses of which those certificates must name one',
    commands: NEEDING.replication,
  },
  join: {
    schema: flag,
    default: false,
    help: 'add the learner to the source when it is not there',
    commands: NEEDING.replication,
  },
  name: {
    schema: text.regex(/^[\w.-]{1,64}$/, 'must be 1 to 64 letters, digits, dots or dashes'),
    default: 'etcd-syncer',
    placeholder: '<name>',
    help: 'name of the member',
    commands: NEEDING.seat,
  },
  publishName: {
    schema: flag,
    default: false,
    help: 'propose --name to the source, so that `member list` shows the seat as started; an entry in its log, refused when in doubt',
    commands: ['run'],
  },
} as const satisfies OptionTable;

export interface SeatConfig extends ValuesOf<typeof SEAT_OPTIONS> {}
