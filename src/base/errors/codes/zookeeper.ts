import { SRVR } from './common-advice.ts';
import type { ErrorSection } from './description.ts';

/** Errors of a ZooKeeper source. */
export const ZOOKEEPER_ERRORS = {
  ZOOKEEPER_PORT: {
    what: 'An address in --source-endpoints does not respond as a ZooKeeper leader.',
    why: "The server is about to gain or lose leadership, it requires TLS or rejects etcd-syncer's certificate, or the port belongs to another service or to a proxy with no leader behind it.",
    action: `For each server, run ${SRVR}. If none shows \`Mode: leader\`, wait for the election: etcd-syncer reconnects by itself. If one does, check that --source-endpoints lists every server's quorum port: \`host:2888\` for \`server.N=host:2888:3888\` in zoo.cfg. With \`sslQuorum=true\`, use \`https://host:2888\`, and set --source-cacert, --source-cert and --source-key; the certificate must name the address that etcd-syncer connects from, or its reverse DNS name. Restart etcd-syncer if you change an option.`,
    effect: 'retried',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_WRONG_PORT: {
    what: 'An option points to the wrong kind of ZooKeeper port.',
    why: 'A server has three ports: for clients (2181), for the quorum (2888) and for elections (3888). The message says which one responded.',
    action:
      'Look up the ports in zoo.cfg. Give --source-endpoints the quorum ports: `host:2888` for each `server.N=host:2888:3888`. Give --source-client-endpoints the client ports: `clientPort`, or `secureClientPort` with `https://`. Then restart etcd-syncer.',
    effect: 'stops',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_QUORUM_SASL: {
    what: 'The ZooKeeper ensemble requires SASL on its quorum port, so etcd-syncer cannot join as an observer.',
    why: 'The servers have `quorum.auth.serverRequireSasl=true`, and etcd-syncer does not implement SASL.',
    action:
      "Remove --source-endpoints, list each server's `clientPort` in --source-client-endpoints, and restart etcd-syncer. It then replicates as an ordinary client, with weaker guarantees (docs/2-set-up/zookeeper.md).",
    effect: 'stops',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_CLIENT_PORT: {
    what: 'An address in --source-client-endpoints does not respond as a ZooKeeper client port.',
    why: 'It is the quorum port (2888) or the election port (3888), belongs to another service, or requires TLS.',
    action:
      "Set --source-client-endpoints to each server's `clientPort` from zoo.cfg, usually 2181. If the servers use `secureClientPort`, write `https://host:PORT`. Then restart etcd-syncer.",
    effect: 'retried',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_NO_WATCH: {
    what: 'The ZooKeeper server does not support recursive watches, so etcd-syncer cannot replicate it as a client.',
    why: 'It runs a release before 3.6, or `zookeeper.watchManagerName` is set to WatchManagerOptimized.',
    action:
      'List the quorum ports of all servers (usually 2888) in --source-endpoints, and restart etcd-syncer. It then replicates as an observer, which needs no watches and no change to zoo.cfg.',
    effect: 'stops',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_COPY: {
    what: "etcd-syncer's copy of the ZooKeeper tree no longer matches the ensemble.",
    why: 'The ensemble was restored from a backup or replaced, or etcd-syncer has a bug. The message says whether a digest differs or a transaction is missing.',
    action:
      'Leave etcd-syncer running, and watch `etcd-syncer status`. It fetches a snapshot and makes the standby match the ensemble, unless it finds that the ensemble has lost replicated transactions: then it stops with SOURCE_HISTORY_DIVERGED. If that code or ZOOKEEPER_DIGEST_MISMATCH appears, follow `etcd-syncer explain CODE`. If the phase returns to `replicating` without them, no action is needed.',
    effect: 'retried',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_DIGEST_MISMATCH: {
    what: "The ZooKeeper leader's digest (its checksum of the tree) differs from that of etcd-syncer's copy, even after a new snapshot. Replication continues without digest verification.",
    why: "A path has non-ASCII characters and the servers' JVM does not default to UTF-8, or the leader's digest has drifted from its own tree.",
    action:
      'Verify the standby with `etcd-syncer check`. If it finds no differences, the data is intact; if it finds some, report a bug. To restore digest verification, restart the ZooKeeper servers one at a time with `-Dfile.encoding=UTF-8`. etcd-syncer needs no restart.',
    effect: 'reported',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_RETRY: {
    what: 'A ZooKeeper server answered a request with a temporary or unknown error.',
    why: 'The server is overloaded, has lost its quorum, or has expired the session. The message names the error.',
    action: `No action is needed for a single occurrence: etcd-syncer opens a new session, on the next server if there is one. If the error repeats, read the servers' logs, and run ${SRVR} for each: it shows the latency, and \`Mode: leader\` on one of them if there is a quorum.`,
    effect: 'retried',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_LIST_TOO_LARGE: {
    what: 'A ZooKeeper node has too many children to be listed at the client port.',
    why: 'The names of the children of the node in the message exceed 256 MiB. `check` always uses the client port; `run` does so only without --source-endpoints.',
    action:
      "If `check` failed, repeat it with --exclude-prefix=PATH for that node, and leave the service's options unchanged. If `run` failed, restart it with the quorum ports (usually 2888) in --source-endpoints, which avoids the limit. If `run` cannot use those ports, give it --exclude-prefix=PATH and --on-nonempty=merge: that subtree is then no longer replicated.",
    effect: 'stops',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_SERVER_UNLISTED: {
    what: 'The ZooKeeper ensemble has a voting server that --source-endpoints does not list.',
    why: 'The server was added by `reconfig`, or omitted from the option. etcd-syncer replicates from the leader, so replication stalls whenever that server leads.',
    action:
      'Add the quorum address of the server in the message to --source-endpoints, and restart etcd-syncer. If the server is already listed under another address, as behind NAT, no action is needed.',
    effect: 'reported',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_OLD_VERSION: {
    what: 'The ensemble runs ZooKeeper 3.4 or older, which is not supported. Replication continues.',
    why: 'Before 3.4.14, a new leader can count an observer such as etcd-syncer toward its quorum (ZOOKEEPER-2959), so etcd-syncer can affect an election. No 3.4 release sends the digests and the server list that etcd-syncer uses for its checks.',
    action: `Look up the servers' release with ${SRVR}. If it is older than 3.4.14, upgrade as soon as you can, because elections are at risk. From 3.4.14 on, plan an upgrade to 3.5 or later.`,
    effect: 'reported',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_LEFT: {
    what: 'etcd-syncer disconnected from ZooKeeper because too many changes are waiting for the standby.',
    why: 'The standby is down, slow or in a rehearsal, and 64 MB of transactions are queued in memory. If only --source-client-endpoints is set, etcd-syncer reads the tree as an ordinary client, and also disconnects when more than 32 MB change before it can read them.',
    action:
      "End any rehearsal with `etcd-syncer rehearse --end`. Otherwise, run `etcdctl --endpoints=DESTINATION endpoint health`, and get the standby working again. Leave etcd-syncer running: it reconnects by itself and fetches what it missed. If this repeats and the message says that nodes change too fast, restart etcd-syncer with the servers' quorum ports (`host:2888` for each `server.N=host:2888:3888` in zoo.cfg) in --source-endpoints. If it says that changes are queued, the standby is too slow: check its disks and load, or replicate less with --exclude-prefix.",
    effect: 'retried',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_SERVER_ID: {
    what: 'A server in the ZooKeeper configuration has the ID that etcd-syncer uses as an observer.',
    why: "Its `myid` is unusually high and equals etcd-syncer's, so the ensemble would mistake etcd-syncer for that server.",
    action:
      'Find the `server.N` that the message names in zoo.cfg, and give that server a `myid` between 1 and 255, as ZooKeeper recommends. Then restart etcd-syncer.',
    effect: 'stops',
    appliesTo: ['zookeeper'],
  },
  ZOOKEEPER_UNKNOWN: {
    what: 'The ZooKeeper ensemble sent data that this version of etcd-syncer cannot decode.',
    why: 'The servers run a release newer than 3.9, or the data is corrupt. The standby stays at the previous transaction.',
    action: `Look up the servers' release with ${SRVR}. If it is newer than 3.9, upgrade etcd-syncer and restart it. If it is not, or no newer etcd-syncer exists, report a bug with the message and the release.`,
    effect: 'stops',
    appliesTo: ['zookeeper'],
  },
} as const satisfies ErrorSection;
