import { APPLIES } from '../../model/configuration.ts';
import type { ErrorSection } from './description.ts';

/** DNS, TLS and MTU errors on connections to either cluster, or to another etcd-syncer instance. */
export const CONNECTION_ERRORS = {
  DNS_FAILED: {
    what: 'A host name could not be looked up.',
    why: 'No name server responds, or the name does not exist. While none responds, etcd-syncer uses the last addresses that it got for the name, and cannot notice if the name moves.',
    action:
      "Check the name, and the name servers in /etc/resolv.conf on etcd-syncer's host. If they are lost, add another one there, or add the name to /etc/hosts. Both files take effect without a restart.",
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  TLS_UNTRUSTED: {
    what: "A server's certificate is not signed by a CA that etcd-syncer trusts.",
    why: "The URL points to the wrong server, or etcd-syncer's CA file for this connection lacks the server's CA. The message names the certificate's subject and issuer, and the CA file or, if none is set, its flag.",
    action:
      "Check that the subject in the message is the server you expect. If it is, add the issuer's certificate to the CA file in the message, which is reloaded without a restart. If the message names a flag instead, set it and restart: client ports need --source-cacert or --dest-cacert, and peer ports --peer-trusted-ca-file. If it is another server, correct the URL and restart etcd-syncer.",
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  TLS_EXPIRED: {
    what: 'A certificate has expired or is not valid yet.',
    why: "The certificate was not renewed in time, or a clock is wrong. The message names its subject, and says whether it is etcd-syncer's or a server's.",
    action:
      "Run `date -u` on etcd-syncer's host. If the clock is wrong, correct it. If the clock is right, renew the certificate that the message names. If `init` made it, run `etcd-syncer init --renew --config=FILE --source-pki=DIR --dest-pki=DIR`. A running etcd-syncer picks up the new certificate without a restart.",
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  TLS_NAME: {
    what: "A server's certificate does not match the host in the URL that etcd-syncer connects to.",
    why: "The host is not among the certificate's subject alternative names. As in etcd, the common name is ignored.",
    action:
      "Reissue the server's certificate with this host as an alternative name; etcd-syncer then reconnects by itself. If the server is also reachable under a name that the message lists, you can instead put that name in the URL and restart etcd-syncer.",
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  TLS_REFUSED: {
    what: "A server, or a member that connects to etcd-syncer's peer port, rejected etcd-syncer's certificate or requires one.",
    why: "The certificate is missing, has expired, lacks a key usage, or is signed by a CA that the other side does not trust. etcd members, and ZooKeeper with `sslQuorum`, also require it to name the address that etcd-syncer connects from. Behind NAT, that is the gateway's address. A host name counts while it resolves to that address, so a new pod is rejected until DNS has dropped its old one, usually for up to 30 s.",
    action:
      "Inspect etcd-syncer's certificate with `openssl x509 -noout -text -in FILE`; `etcd-syncer config` lists the files. If none is set, set one and restart etcd-syncer. Reissue it if it has expired, lacks clientAuth (a peer certificate also needs serverAuth), or is for peer or quorum ports and does not name the address that etcd-syncer connects from. If it is valid, make the other side trust its CA. A replaced file is reloaded without a restart.",
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  TLS_MISMATCH: {
    what: 'One side of a connection uses TLS and the other does not.',
    why: 'The URL starts with http:// but the server expects https://, or the reverse.',
    action:
      'Change the URL in the message from http:// to https://, or the reverse, and restart etcd-syncer. `etcd-syncer config` shows where each URL is set.',
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  TLS_CLIENTS_REJECTED: {
    what: 'A client that the primary accepts could not connect to the standby. Replication is not affected, but a failover would leave that client without etcd.',
    why: "The clusters have different CAs, as after a separate `kubeadm init` at each site, or only one of them requires TLS or a client certificate. etcd-syncer tries its own files for the primary at both clusters, and compares the CAs whose certificates they ask for. `init` and `preflight` also report a server certificate at the standby that lacks the gateway's address or the usage clientAuth, if the primary's has it.",
    action:
      "If the message names something to add to a server certificate, and you have such clients, issue that certificate again. Otherwise, give both clusters the same TLS settings and the same CA. To keep two CAs, put both into every member's --trusted-ca-file, into the clients' CA file, and into --source-cacert and --dest-cacert. Restart the members that you changed, one at a time, and check with `etcd-syncer preflight`. No action is needed if the standby's site has its own clients, and none moves between the clusters.",
    effect: 'reported',
    appliesTo: APPLIES.etcdPair,
  },
  MTU_BLACK_HOLE: {
    what: 'Small messages to and from a server get through, but large ones hang. Replication stalls at the first large value or snapshot.',
    why: 'A link on the way, often a VPN or a tunnel, has a lower MTU than the hosts. It drops their full-sized packets, and the ICMP messages that would tell them so do not arrive.',
    action:
      'Find the largest packet that gets through: from etcd-syncer\'s host, lower the size in `ping -M do -s 1472 HOST` until it is answered, and add 28. Set the MTU of this host\'s interface or route to that, or have the gateways clamp the TCP MSS to 40 less. Letting ICMP "fragmentation needed" and "packet too big" through the firewalls also works. Confirm with `etcd-syncer preflight`. Leave etcd-syncer running: it resumes by itself.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
} as const satisfies ErrorSection;
