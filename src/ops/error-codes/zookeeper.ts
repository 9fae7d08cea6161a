import type { ErrorsOfSubject } from './description.ts';

/** Errors of a ZooKeeper ensemble as the source. */
export const ZOOKEEPER_ERRORS = {
  ZOOKEEPER_PORT: {
    what: 'What listens at an address of --source-endpoints does not answer as a ZooKeeper leader.',
    why: 'The port is that of clients (2181) or of elections (3888), the server is about to lose or gain the lead, it wants TLS, or SASL (`quorum.auth.enableSasl`), which etcd-syncer does not speak.',
    action:
      'Name the quorum ports of all servers: the first port of each `server.N=host:2888:3888`. With `sslQuorum=true` write `https://host:2888`, and give --source-cacert, --source-cert and --source-key.',
    effect: 'retried',
  },
  ZOOKEEPER_CLIENT_PORT: {
    what: 'What listens at an address of --source-client-endpoints does not answer as ZooKeeper answers its clients.',
    why: 'The port is that of observers (2888) or of elections (3888), of another service, or wants TLS.',
    action:
      'Name the ports that clients use: `clientPort` of each server, mostly 2181. For `secureClientPort` write `https://host:2281`.',
    effect: 'retried',
  },
  ZOOKEEPER_NO_WATCH: {
    what: 'The ZooKeeper server has no recursive watches, so it can not be followed at the port of its clients.',
    why: 'It runs a release before 3.6, or `zookeeper.watchManagerName` names WatchManagerOptimized.',
    action:
      'Follow it as an observer: name the quorum ports of all servers with --source-endpoints.',
    effect: 'stops',
  },
  ZOOKEEPER_COPY: {
    what: 'Our copy of the ZooKeeper tree is not that of the ensemble any more.',
    why: 'The digest that the leader sends with a transaction differs from ours, a transaction is missing, or the ensemble does not know the last one that we had: it was restored from a backup, is another one, or there is a fault in etcd-syncer.',
    action:
      'Nothing at first: a snapshot is taken and compared, and what differs is corrected. If the ensemble turns out to have another history, SOURCE_HISTORY_DIVERGED follows. If this comes again and again, report it with the message.',
    effect: 'retried',
  },
  ZOOKEEPER_LEFT: {
    what: 'Too much waits for the destination, so the ZooKeeper ensemble was left until there is room.',
    why: 'The destination is away or slow, and 64 MB of transactions are in memory. A leader keeps what an observer does not read, so we go. At the port of clients also: more than 32 MB have changed before they could be read.',
    action:
      'Bring the destination back. What came meanwhile is sent then, or a snapshot, of which only what differs is written.',
    effect: 'retried',
  },
  ZOOKEEPER_SERVER_ID: {
    what: 'A server of the ZooKeeper configuration has the ID that etcd-syncer uses as an observer.',
    why: 'Its `myid` is as high as ours. The ensemble would take us for it.',
    action: 'Give that server a `myid` between 1 and 255, as ZooKeeper wants it.',
    effect: 'stops',
  },
  ZOOKEEPER_UNKNOWN: {
    what: 'The ZooKeeper ensemble has sent something that this version does not know.',
    why: 'Its servers run a release that is newer than 3.9, or what came is damaged. Nothing is guessed and nothing is left out: the standby stays at the transaction before it.',
    action:
      'Upgrade etcd-syncer; if there is no newer one, report it with the message and the release of the servers.',
    effect: 'stops',
  },
} as const satisfies ErrorsOfSubject;
