import type { ErrorSection } from './description.ts';

/** Errors of a ZooKeeper source. */
export const ZOOKEEPER_ERRORS = {
  ZOOKEEPER_PORT: {
    what: 'An address in --source-endpoints does not respond as a ZooKeeper leader.',
    why: "The server is about to gain or lose leadership, it requires TLS or rejects etcd-syncer's certificate, or the port belongs to another service or to a proxy with no leader behind it.",
    action:
      'If an election is in progress, wait. Otherwise list the quorum ports of all servers: the first port of each `server.N=host:2888:3888`. With `sslQuorum=true`, use `https://host:2888` and set --source-cacert, --source-cert and --source-key. The certificate must name the address that the servers see etcd-syncer connect from, or its reverse DNS name.',
    effect: 'retried',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_WRONG_PORT: {
    what: 'An option points to the wrong kind of ZooKeeper port.',
    why: 'A server has three ports: for clients (2181), for the quorum (2888) and for elections (3888). The message says which one responded.',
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
    what: 'An address in --source-client-endpoints does not respond as a ZooKeeper client port.',
    why: 'It is the quorum port (2888) or the election port (3888), belongs to another service, or requires TLS.',
    action:
      'List the `clientPort` of each server, usually 2181. For `secureClientPort`, use `https://host:2281`.',
    effect: 'retried',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_NO_WATCH: {
    what: 'The ZooKeeper server does not support recursive watches, so etcd-syncer cannot replicate it as a client.',
    why: 'It runs a release before 3.6, or `zookeeper.watchManagerName` is set to WatchManagerOptimized.',
    action:
      'Replicate as an observer: list the quorum ports of all servers in --source-endpoints. zoo.cfg needs no change.',
    effect: 'stops',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_COPY: {
    what: "etcd-syncer's copy of the ZooKeeper tree no longer matches the ensemble.",
    why: 'The digest that the leader sent with a transaction differs from the local one, a transaction is missing, or the ensemble does not know the last transaction that etcd-syncer received. The ensemble was restored from a backup or replaced, or etcd-syncer has a bug. etcd-syncer fetches a snapshot, compares it and corrects the differences.',
    action:
      'No action is needed yet. Watch `etcd-syncer status` for SOURCE_HISTORY_DIVERGED (the ensemble has a different history) or ZOOKEEPER_DIGEST_MISMATCH (the digest still differs), and follow their advice.',
    effect: 'retried',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_DIGEST_MISMATCH: {
    what: "The ZooKeeper leader's digest (its checksum of the tree) differs from that of etcd-syncer's copy, even after a new snapshot. Replication continues without digest verification.",
    why: "ZooKeeper hashes paths in the JVM's default charset, so any non-ASCII path differs unless that is UTF-8. A leader's digest can also drift from its own tree. Verification resumes as soon as the digests match.",
    action:
      'Run `etcd-syncer check` to verify the destination. To restore digest verification, restart the ZooKeeper servers one at a time with `-Dfile.encoding=UTF-8`.',
    effect: 'reported',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_RETRY: {
    what: 'A ZooKeeper server answered a request with a temporary or unknown error.',
    why: 'The server is overloaded, has lost its quorum, or has expired the session. The message names the error. etcd-syncer opens a new session, on the next server if there is one, and deletes nothing in the meantime.',
    action:
      "No action is needed unless the error repeats. If it does, check that ZooKeeper server's log.",
    effect: 'retried',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_LIST_TOO_LARGE: {
    what: 'A ZooKeeper node has too many children to be listed at the client port.',
    why: 'A server sends all names in one reply, and this one exceeds 256 MiB. `check` always uses the client port, even if `run` is an observer.',
    action:
      'If `run` failed, replicate as an observer, with the quorum ports in --source-endpoints, or stop replicating the node with --exclude-prefix (on a filled destination, see DEST_NOT_EMPTY). If `check` failed, pass --exclude-prefix to `check` only.',
    effect: 'stops',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_SERVER_UNLISTED: {
    what: 'The ZooKeeper ensemble has a voting server that --source-endpoints does not list.',
    why: 'The server was added by `reconfig`, or omitted from the option. Only the leader accepts observers, so replication stops whenever that server is the leader.',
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
    what: 'etcd-syncer disconnected from ZooKeeper because too many changes are waiting for the destination.',
    why: 'The destination is down or slow, and 64 MB of transactions are queued in memory. etcd-syncer disconnects until the queue drains, because the leader buffers whatever an observer does not read. As a client, it also disconnects when more than 32 MB change before they can be read. It then reconnects and receives the missed transactions, or a snapshot from which only the differences are written.',
    action: 'Check the destination with `etcdctl endpoint health`, and get it working again.',
    effect: 'retried',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_SERVER_ID: {
    what: 'A server in the ZooKeeper configuration has the ID that etcd-syncer uses as an observer.',
    why: "Its `myid` is unusually high and equals etcd-syncer's, so the ensemble would mistake etcd-syncer for that server.",
    action: 'Give that server a `myid` between 1 and 255, as ZooKeeper recommends.',
    effect: 'stops',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_UNKNOWN: {
    what: 'The ZooKeeper ensemble sent data that this version of etcd-syncer cannot decode.',
    why: 'The servers run a release newer than 3.9, or the data is corrupt. etcd-syncer never skips such data, so the standby stays at the previous transaction.',
    action:
      'Upgrade etcd-syncer. If there is no newer version, report a bug with the message and the ZooKeeper release.',
    effect: 'stops',
    appliesTo: ['zookeeper'],
  },
} as const satisfies ErrorSection;
