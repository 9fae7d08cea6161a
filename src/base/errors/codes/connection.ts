import { APPLIES } from '../../model/configuration.ts';
import type { ErrorSection } from './description.ts';

/** TLS errors on connections to the source, the destination or another etcd-syncer instance. */
export const CONNECTION_ERRORS = {
  TLS_UNTRUSTED: {
    what: "The server's certificate is not signed by a trusted CA.",
    why: 'The CA file is out of date, or the URL points to the wrong server. The message names the subject, the issuer and the CA file.',
    action:
      "Check the URL, then add the server's CA to the CA file. The file is reloaded when it changes.",
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  TLS_EXPIRED: {
    what: 'A certificate has expired or is not valid yet.',
    why: "It was not renewed in time, or a clock is wrong. The message names its subject, and whether it is a local file or a server's certificate.",
    action:
      'Renew the certificate, or correct the clock. etcd-syncer reloads its certificate files when they change.',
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
    what: "A server, or a member that connects to the peer port, rejected etcd-syncer's certificate or requires one.",
    why: "The other side trusts a different CA, or the certificate is missing, has expired or lacks the extended key usage for this direction. etcd members also close the connection if the certificate's alternative names do not include the address it comes from. Behind NAT, that is the gateway's address.",
    action:
      'Fix the certificate named in the message, or the CA that the other side trusts. For etcd members, and for ZooKeeper with `sslQuorum`, the certificate must also name the address that etcd-syncer connects from.',
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  TLS_MISMATCH: {
    what: 'One side of a connection uses TLS and the other does not.',
    why: 'The URL starts with http:// but the server expects https://, or the reverse.',
    action: 'Correct the scheme of the URL.',
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
} as const satisfies ErrorSection;
