import { APPLIES } from '../../model/configuration.ts';
import type { ErrorsOfSubject } from './description.ts';

/** Errors of certificates and handshakes with a server, which may be of the source, the destination or a replica. */
export const CONNECTION_ERRORS = {
  TLS_UNTRUSTED: {
    what: 'A server shows a certificate that our CA file does not vouch for.',
    why: 'Another CA signed it: the CA file is an old one, or the server is not the one that is meant. The message names subject, issuer and file.',
    action: 'Put the CA of the server into the CA file; it is read again when it changes.',
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  TLS_EXPIRED: {
    what: 'A certificate is outside of its time.',
    why: 'It has expired, is not valid yet, or a clock is wrong. The message names its subject and whose it is: our file, or the server.',
    action: 'Renew it. Our own files are read again when they change.',
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  TLS_NAME: {
    what: 'A server shows a certificate for other names.',
    why: 'The host of the URL is not among the alternative names of the certificate. As for etcd, the common name does not count.',
    action: 'Use a URL with one of the names in the message, or have the certificate made anew.',
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  TLS_REFUSED: {
    what: 'A server refuses our certificate, or wants one; or a member does that dials our peer port.',
    why: 'It trusts another CA, our certificate has expired or is not for this side of a connection, or none is given. Members also compare its alternative names with the address that they see us come from, which behind NAT is that of the gateway, and hang up.',
    action:
      'Correct the certificate named in the message, or the CA that the server trusts. For etcd members, and for ZooKeeper with `sslQuorum`, it must also name the address that etcd-syncer connects from.',
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  TLS_MISMATCH: {
    what: 'One side speaks TLS and the other does not.',
    why: 'The URL says http and the server wants https, or the other way round.',
    action: 'Correct the scheme of the URL.',
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
} as const satisfies ErrorsOfSubject;
