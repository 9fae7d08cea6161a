import { APPLIES } from '../../base/model/configuration.ts';
import { COMMANDS_USING, file, type OptionTable, secretFile, type ValuesOf } from '../option.ts';
import { dialedPeerUrl, flag, list, peerUrl, text } from '../values.ts';

/** Options for etcd-syncer's learner in the source: its peer port and certificates. */
export const LEARNER_OPTIONS = {
  listenPeerUrls: {
    schema: list(peerUrl),
    default: ['http://127.0.0.1:2390'],
    placeholder: '<urls>',
    help: "URLs to listen on for peer traffic from the primary's members; 0.0.0.0 includes IPv6",
    commands: COMMANDS_USING.learner,
    appliesTo: APPLIES.learner,
  },
  initialAdvertisePeerUrls: {
    schema: list(dialedPeerUrl),
    default: [],
    placeholder: '<urls>',
    help: "peer URLs of the learner, at which the primary's members reach etcd-syncer, in order of preference (default: --listen-peer-urls)",
    commands: COMMANDS_USING.learner,
    appliesTo: APPLIES.learner,
  },
  peerTrustedCaFile: {
    ...file(
      'CA bundle that verifies peers on inbound and outbound connections; if set, members must present a certificate',
    ),
    commands: COMMANDS_USING.peerTls,
    appliesTo: APPLIES.learner,
  },
  peerCertFile: {
    ...file('certificate for inbound and outbound peer connections'),
    commands: COMMANDS_USING.peerTls,
    appliesTo: APPLIES.learner,
  },
  peerKeyFile: {
    ...secretFile('private key for --peer-cert-file'),
    commands: COMMANDS_USING.peerTls,
    appliesTo: APPLIES.learner,
  },
  peerCertAllowedCn: {
    schema: list(text),
    default: [],
    placeholder: '<names>',
    help: 'accept only peer certificates with one of these common names (default: any signed by the CA)',
    commands: COMMANDS_USING.replication,
    appliesTo: APPLIES.learner,
  },
  peerCertAllowedHostname: {
    schema: list(text),
    default: [],
    placeholder: '<hosts>',
    help: 'accept only peer certificates that name one of these hosts or addresses; an alternative to --peer-cert-allowed-cn',
    commands: COMMANDS_USING.replication,
    appliesTo: APPLIES.learner,
  },
  join: {
    schema: flag,
    default: false,
    help: 'add the learner to the primary if it is not a member yet',
    commands: COMMANDS_USING.replication,
    appliesTo: APPLIES.learner,
  },
} as const satisfies OptionTable;

export interface LearnerConfig extends ValuesOf<typeof LEARNER_OPTIONS> {}
