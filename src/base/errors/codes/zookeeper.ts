import type { ErrorsOfSubject } from './description.ts';

/** Errors of a ZooKeeper ensemble as the source. */
export const ZOOKEEPER_ERRORS = {
  ZOOKEEPER_PORT: {
    what: 'What listens at an address of --source-endpoints does not answer as a ZooKeeper leader.',
    why: 'The server is about to gain or lose leadership, it requires TLS or rejects our certificate, or the port belongs to another service or to a proxy with no leader behind it.',
    action:
      'Name the quorum ports of all servers: the first port of each `server.N=host:2888:3888`. With `sslQuorum=true` write `https://host:2888`, and give --source-cacert, --source-cert and --source-key. The certificate must name the address that the servers see etcd-syncer connect from, or its reverse DNS name.',
    effect: 'retried',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_WRONG_PORT: {
    what: 'An address is a ZooKeeper port of another kind than its option needs.',
    why: 'A server has three ports: for clients (2181), for the quorum (2888) and for elections (3888). The server answered in the protocol of the one that the message names.',
    action:
      'Give --source-endpoints the quorum ports: the first port of each `server.N=host:2888:3888` in zoo.cfg. Give --source-client-endpoints the client ports: `clientPort`, or `secureClientPort` with `https://`.',
    effect: 'stops',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_QUORUM_SASL: {
    what: 'The ZooKeeper ensemble requires SASL on its quorum port, so etcd-syncer cannot join as an observer.',
    why: 'The servers have `quorum.auth.serverRequireSasl=true`, and etcd-syncer does not implement SASL.',
    action:
      'Replicate as a client: remove --source-endpoints, and give the client ports with --source-client-endpoints.',
    effect: 'stops',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_CLIENT_PORT: {
    what: 'What listens at an address of --source-client-endpoints does not answer as ZooKeeper answers its clients.',
    why: 'The port is that of observers (2888) or of elections (3888), of another service, or wants TLS.',
    action:
      'Name the ports that clients use: `clientPort` of each server, mostly 2181. For `secureClientPort` write `https://host:2281`.',
    effect: 'retried',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_NO_WATCH: {
    what: 'The ZooKeeper server has no recursive watches, so it can not be followed at the port of its clients.',
    why: 'It runs a release before 3.6, or `zookeeper.watchManagerName` names WatchManagerOptimized.',
    action:
      'Follow it as an observer: name the quorum ports of all servers with --source-endpoints.',
    effect: 'stops',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_COPY: {
    what: 'Our copy of the ZooKeeper tree is not that of the ensemble any more.',
    why: 'The digest that the leader sends with a transaction differs from ours, a transaction is missing, or the ensemble does not know the last one that we had: it was restored from a backup, is another one, or there is a fault in etcd-syncer.',
    action:
      'Nothing at first: a snapshot is taken and compared, and what differs is corrected. If the ensemble turns out to have another history, SOURCE_HISTORY_DIVERGED follows. If the digest still differs, ZOOKEEPER_DIGEST_MISMATCH follows and replication continues.',
    effect: 'retried',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_DIGEST_MISMATCH: {
    what: "The ZooKeeper leader's digest differs from that of our copy, even after a new snapshot. Replication continues without this proof.",
    why: "ZooKeeper hashes paths in the JVM's default charset, so any non-ASCII path differs unless that is UTF-8. A leader's digest can also drift from its own tree.",
    action:
      'Run `etcd-syncer check` to verify the destination. To get the proof back, restart the ZooKeeper servers one at a time with `-Dfile.encoding=UTF-8`. It resumes as soon as the digests are equal.',
    effect: 'reported',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_RETRY: {
    what: 'A ZooKeeper server answered a request with a temporary or unknown error.',
    why: 'The server is overloaded, has lost its quorum, or has expired the session. The message has the name of the error.',
    action:
      "Nothing at first: a new session is opened, at the next server if there is one, and nothing is deleted meanwhile. If it repeats, read that server's log.",
    effect: 'retried',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_LIST_TOO_LARGE: {
    what: 'A ZooKeeper node has too many children to be listed at the client port.',
    why: 'A server sends all names in one reply, and this one exceeds 256 MiB.',
    action:
      'Replicate as an observer, with the quorum ports in --source-endpoints, or skip the node with --exclude-prefix. `check` always reads as a client.',
    effect: 'stops',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_SERVER_UNLISTED: {
    what: 'The ZooKeeper ensemble has a voting server that --source-endpoints does not list.',
    why: 'It was added by `reconfig`, or was left out. Only the leader accepts observers, so replication stops while that server leads.',
    action:
      'Add its quorum address to --source-endpoints and restart etcd-syncer. If it is already listed under another address, as behind NAT, ignore this warning.',
    effect: 'reported',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_OLD_VERSION: {
    what: 'The ensemble runs ZooKeeper 3.4 or older, which is not supported. Replication continues.',
    why: 'Before 3.4.14 a new leader counts any observer toward the quorum that agrees on its epoch (ZOOKEEPER-2959), so etcd-syncer can affect an election. No 3.4 release sends digests or its list of servers.',
    action: 'Upgrade the ensemble to 3.5 or later, or at least to 3.4.14.',
    effect: 'reported',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_LEFT: {
    what: 'Too much waits for the destination, so the ZooKeeper ensemble was left until there is room.',
    why: 'The destination is away or slow, and 64 MB of transactions are in memory. A leader keeps what an observer does not read, so we go. At the port of clients also: more than 32 MB have changed before they could be read.',
    action:
      'Bring the destination back. What came meanwhile is sent then, or a snapshot, of which only what differs is written.',
    effect: 'retried',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_SERVER_ID: {
    what: 'A server of the ZooKeeper configuration has the ID that etcd-syncer uses as an observer.',
    why: 'Its `myid` is as high as ours. The ensemble would take us for it.',
    action: 'Give that server a `myid` between 1 and 255, as ZooKeeper wants it.',
    effect: 'stops',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_UNKNOWN: {
    what: 'The ZooKeeper ensemble has sent something that this version does not know.',
    why: 'Its servers run a release that is newer than 3.9, or what came is damaged. Nothing is guessed and nothing is left out: the standby stays at the transaction before it.',
    action:
      'Upgrade etcd-syncer; if there is no newer one, report it with the message and the release of the servers.',
    effect: 'stops',
    appliesTo: ['zookeeper'],
  },
} as const satisfies ErrorsOfSubject;
