import { APPLIES } from '../../base/model/configuration.ts';
import { file, NEEDING, type OptionTable, secretFile, type ValuesOf } from '../option.ts';
import { dialedPeerUrl, flag, list, peerUrl, text } from '../values.ts';

/** Our member at the source: its peer port, its certificate and its name. */
export const SEAT_OPTIONS = {
  listenPeerUrls: {
    schema: list(peerUrl),
    default: ['http://127.0.0.1:2390'],
    placeholder: '<urls>',
    help: 'where to listen for the members of the source',
    commands: NEEDING.seat,
    appliesTo: APPLIES.learner,
  },
  initialAdvertisePeerUrls: {
    schema: list(dialedPeerUrl),
    default: [],
    placeholder: '<urls>',
    help: 'how the members reach us: the peer URLs of the seat (default: --listen-peer-urls)',
    commands: NEEDING.seat,
    appliesTo: APPLIES.learner,
  },
  peerTrustedCaFile: {
    ...file('CA of the peer port, both directions; with it, members must show a certificate'),
    commands: NEEDING.peerTls,
    appliesTo: APPLIES.learner,
  },
  peerCertFile: {
    ...file('certificate of the peer port, both directions'),
    commands: NEEDING.peerTls,
    appliesTo: APPLIES.learner,
  },
  peerKeyFile: {
    ...secretFile('key of --peer-cert-file'),
    commands: NEEDING.peerTls,
    appliesTo: APPLIES.learner,
  },
  peerCertAllowedCn: {
    schema: list(text),
    default: [],
    placeholder: '<names>',
    help: 'common names of the certificates that members may show at the peer port (default: any of the CA)',
    commands: NEEDING.replication,
    appliesTo: APPLIES.learner,
  },
  peerCertAllowedHostname: {
    schema: list(text),
    default: [],
    placeholder: '<hosts>',
    help: 'instead of --peer-cert-allowed-cn: hosts or addresses of which those certificates must name one',
    commands: NEEDING.replication,
    appliesTo: APPLIES.learner,
  },
  join: {
    schema: flag,
    default: false,
    help: 'add the learner to the source when it is not there',
    commands: NEEDING.replication,
    appliesTo: APPLIES.learner,
  },
  name: {
    schema: text.regex(/^[\w.-]{1,64}$/, 'must be 1 to 64 letters, digits, dots or dashes'),
    default: 'etcd-syncer',
    placeholder: '<name>',
    help: 'name of the member',
    commands: NEEDING.seat,
    appliesTo: APPLIES.learner,
  },
  publishName: {
    schema: flag,
    default: false,
    help: 'propose --name to the source, so that `member list` shows the seat as started; an entry in its log, refused when in doubt',
    commands: ['run'],
    appliesTo: ['raft'],
    refusedIn: { replica: 'publishing a name is supported in mirror mode only' },
  },
} as const satisfies OptionTable;

export interface SeatConfig extends ValuesOf<typeof SEAT_OPTIONS> {}
