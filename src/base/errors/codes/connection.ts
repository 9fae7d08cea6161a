import { APPLIES } from '../../model/configuration.ts';
import type { ErrorSection } from './description.ts';

/** TLS errors on connections to the source, the destination or another etcd-syncer instance. */
export const CONNECTION_ERRORS = {
  TLS_UNTRUSTED: {
    what: "The server's certificate is not signed by a trusted CA.",
    why: 'The CA file that etcd-syncer uses for this connection is out of date, or the URL points to the wrong server. The message names the subject, the issuer and the CA file. etcd-syncer reloads that file when it changes.',
    action:
      "If the URL points to the wrong server, correct it. Otherwise add the server's CA to the CA file that the message names.",
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  TLS_EXPIRED: {
    what: 'A certificate has expired or is not valid yet.',
    why: "It was not renewed in time, or a clock is wrong. The message names its subject, and whether it is one of etcd-syncer's files or a server's certificate. etcd-syncer reloads its files when they change.",
    action:
      "Check the clock of etcd-syncer's host with `date -u`. If it is wrong, correct it. Otherwise renew the certificate that the message names.",
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  TLS_NAME: {
    what: "The server's certificate does not match the host in the URL.",
    why: "The host is not among the certificate's subject alternative names. As in etcd, the common name is ignored.",
    action:
      'Use a URL with one of the names in the message, or reissue the certificate with this host.',
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  TLS_REFUSED: {
    what: "A server, or a member that connects to etcd-syncer's peer port, rejected etcd-syncer's certificate or requires one.",
    why: "The other side trusts a different CA, or the certificate is missing, has expired or lacks the extended key usage for this direction. etcd members also close the connection if the certificate's alternative names do not include the address it comes from. Behind NAT, that is the gateway's address.",
    action:
      "Inspect etcd-syncer's certificate with `openssl x509 -noout -text -in FILE`. If it is missing, has expired or lacks the key usage, issue a new one. If the other side does not trust its CA, add the CA there. For etcd members, and for ZooKeeper with `sslQuorum`, the certificate must also name the address that etcd-syncer connects from.",
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  TLS_MISMATCH: {
    what: 'One side of a connection uses TLS and the other does not.',
    why: 'The URL starts with http:// but the server expects https://, or the reverse.',
    action: 'Change the URL in the message from http:// to https://, or the reverse.',
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
} as const satisfies ErrorSection;
