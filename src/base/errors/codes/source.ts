import { NEWEST_MINOR_VERSION } from '../../model/versions.ts';
import { APPLIES } from '../../model/configuration.ts';
import { CHOOSE_DATA, COMPARE_DATA, SRVR } from './common-advice.ts';
import type { ErrorSection } from './description.ts';

const FOLLOW_IN_ARCHIVE =
  'If the primary has lost its data by accident, first get that back with `etcd-syncer restore --out=restored.db`. Once the primary has the data that you want, run `etcd-syncer resync`, and start the service if it has exited. The archive continues with a new timeline, so restoring the earlier writes then needs --timeline.';
const CORRECT_LOGIN =
  'Correct --source-user and its password (--source-password-file), and restart etcd-syncer.';

/**
 * Errors of the source, its members, and the data that they send. Published codes never change, so
 * rely on `what` where a name is obscure.
 */
export const SOURCE_ERRORS = {
  PREFIX_UNMATCHED: {
    what: 'A --prefix matches nothing at the primary, or an --exclude-prefix has no effect.',
    why: 'It is misspelled, contains a wildcard, or the keys do not exist yet. Prefixes are literal. For ZooKeeper they are whole paths from the root, including any chroot.',
    action:
      'Compare the prefix in the message with the keys or paths at the primary. If it is wrong, correct it and restart etcd-syncer; if data was already replicated, add --on-nonempty=merge. If the keys will be created later, no action is needed: they are replicated when they appear.',
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  SOURCE_UNREACHABLE: {
    what: 'No member of the primary responds.',
    why: 'The primary is down, its URLs are wrong, or there is a network or TLS problem.',
    action:
      "From etcd-syncer's host, run `etcdctl --endpoints=SOURCE endpoint health`. If the primary is healthy, run `etcd-syncer preflight` to test the peer URLs and certificates. Leave etcd-syncer running: it reconnects by itself. If the primary is lost for good, follow docs/4-recover/failover.md.",
    actionIn: {
      archive:
        "From etcd-syncer's host, run `etcdctl --endpoints=SOURCE endpoint health`. If the primary is healthy, run `etcd-syncer preflight`. Leave etcd-syncer running: it reconnects by itself. If the primary is lost for good, restore it as in docs/2-set-up/archive.md.",
      watch:
        "From etcd-syncer's host, run `etcdctl --endpoints=SOURCE endpoint health`, and repair what fails. Leave etcd-syncer running: it reconnects by itself. If the primary is lost for good, follow docs/4-recover/failover.md.",
      zookeeper: `For each server, run ${SRVR}. If none shows \`Mode: leader\`, repair the ensemble. If one does, run \`etcd-syncer preflight\` to test the connections from this host. Leave etcd-syncer running: it reconnects by itself. If the ensemble is lost for good, follow docs/4-recover/failover.md.`,
    },
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  SOURCE_UNAUTHORISED: {
    what: "The primary rejected etcd-syncer's credentials, or requires them.",
    why: 'The primary has auth enabled, and --source-user or its password is missing or wrong.',
    action:
      "Correct --source-user and its password (--source-password-file), and restart etcd-syncer. If you have no login, `run` can do without one: list the members' peer URLs in --source-peers, and omit --join, --source-user and --source-endpoints. A user with the root role must then add etcd-syncer to the primary: `etcdctl member add etcd-syncer --learner --peer-urls=URL`, with the URL in --initial-advertise-peer-urls.",
    actionIn: {
      archive: CORRECT_LOGIN,
      watch: CORRECT_LOGIN,
      zookeeper: CORRECT_LOGIN,
      replica: CORRECT_LOGIN,
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SOURCE_PERMISSION: {
    what: "etcd-syncer's user at the primary lacks a required permission.",
    why: 'The user in --source-user may not list or change members, or read the data to replicate or check. In etcd, adding and removing members, and reading users and roles, require the root role.',
    action:
      'At the primary, run `etcdctl user grant-role USER root` for the user in --source-user, then restart etcd-syncer. If only --join was denied, you can instead run `etcdctl member add NAME --learner --peer-urls=URL` yourself before the restart, with the URL in --initial-advertise-peer-urls.',
    actionIn: {
      archive:
        'At the primary, run `etcdctl user grant-role USER root` for the user in --source-user, then restart etcd-syncer.',
      watch:
        'At the primary, grant the user in --source-user read access to the replicated keys, or the root role if users and roles should be replicated too. Then restart etcd-syncer.',
      zookeeper:
        'Give the user in --source-user read access in the ACLs of the replicated nodes, then restart etcd-syncer.',
      replica:
        'If --source-user is not set, as after auth was enabled, set it with --source-password-file. At the primary, run `etcdctl user grant-role USER root` for that user, then restart etcd-syncer.',
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SOURCE_REFUSED: {
    what: 'The primary rejected a read or a membership request.',
    why: 'It returned an error for which etcd-syncer has no more specific code. The message quotes that error.',
    action:
      "Read the error that the message quotes, and fix its cause at the primary. If the cause is unclear, search the primary's logs for that error. If the rejected request was MemberAdd (from --join), check that all members are healthy, which etcd requires for a membership change. Then restart etcd-syncer, or repeat the command that failed.",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SOURCE_CLUSTER_MISMATCH: {
    what: "etcd-syncer's data directory belongs to a different source cluster.",
    why: "The cluster ID has changed: the primary's URLs point to another cluster, or the primary was recreated or restored. The standby is unchanged, and may hold the newest data.",
    action: `Check that --source-endpoints and --source-peers name the right cluster. If not, correct them and restart etcd-syncer. If the primary was recreated or restored, ${COMPARE_DATA}. ${CHOOSE_DATA.mirror} While you decide, let the service keep restarting: each start renews the standby's leases, which expire after --lease-ttl-floor (10 minutes by default).`,
    actionIn: {
      archive: `Check that --source-endpoints names the right cluster. If not, correct it and restart etcd-syncer. ${FOLLOW_IN_ARCHIVE}`,
      replica: `Check that --source-endpoints and --source-peers name the right cluster. If not, correct them and restart etcd-syncer. If the primary was recreated or restored, ${COMPARE_DATA}. ${CHOOSE_DATA.replica}`,
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SOURCE_HISTORY_DIVERGED: {
    what: 'The primary has lost or changed writes that were already replicated, so replication has stopped.',
    why: 'The primary was restored from a backup, recreated with the same URLs and token, or started with --force-new-cluster, or it lost acknowledged data. The standby is unchanged, and may hold newer data than the primary.',
    action: `To decide which side's data to keep, ${COMPARE_DATA}. ${CHOOSE_DATA.mirror} Meanwhile, leave the service enabled, unless the error says not to restart: it renews the standby's leases.`,
    actionIn: {
      archive: FOLLOW_IN_ARCHIVE,
      replica: `To decide which side's data to keep, ${COMPARE_DATA}. ${CHOOSE_DATA.replica}`,
    },
    effect: 'stops',
    effectText:
      "nothing is replicated until you decide. `run` exits with code 3. It stays up to renew the standby's leases with --source=zookeeper, and under --ha as a passive or restarted instance",
    appliesTo: APPLIES.always,
  },
  SOURCE_EVENTS_LOST: {
    what: "etcd-syncer's watch missed events that the primary can no longer deliver.",
    why: 'The primary compacted them first, because etcd-syncer was stopped or the primary keeps little history. Events are also lost if they exceed the message limit of 64 MiB, and etcd before 3.4.36 and 3.5.18 drops them when a compaction overtakes a watch.',
    action:
      "Leave etcd-syncer running: it compares all keys and fetches those that differ. If the primary is idle and `etcd-syncer status` does not return to `replicating`, write any key at the primary so that the comparison can finish. If this happens often, raise the primary's --auto-compaction-retention, and upgrade a primary that is older than 3.4.36 or 3.5.18.",
    actionIn: {
      'archive-watch':
        "Leave etcd-syncer running: it continues from a new snapshot of the primary. The moments in between cannot be restored. If this happens often, raise the primary's --auto-compaction-retention, and upgrade a primary that is older than 3.4.36 or 3.5.18.",
    },
    effect: 'reported',
    appliesTo: APPLIES.watch,
  },
  SOURCE_UNSUPPORTED_VERSION: {
    what: 'A member of the primary runs an unsupported release of etcd. `preflight` also reports this for the standby.',
    why: `etcd before 3.4 is not supported. Neither are 3.5.0 to 3.5.2, which can corrupt a member after a crash. A version after ${NEWEST_MINOR_VERSION} is only a warning: replication continues until a write has a field that etcd-syncer does not know.`,
    action: `Run \`etcdctl endpoint status --cluster\` on the cluster in the message, and upgrade every member that runs a release before 3.4, or 3.5.0 to 3.5.2. Then start etcd-syncer again. For a version after ${NEWEST_MINOR_VERSION}, upgrade etcd-syncer.`,
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SOURCE_NOT_ETCD: {
    what: 'The primary speaks the etcd API, but is not etcd.',
    why: 'It reports no cluster ID. It is probably kine, the default datastore of k3s, which etcd-syncer cannot copy completely.',
    action:
      "Check that --source-endpoints names the right server. If it is kine, disable etcd-syncer and replicate the SQL database behind kine with that database's tools. To use etcd-syncer with k3s, first move k3s to embedded etcd (`k3s server --cluster-init`).",
    effect: 'stops',
    appliesTo: APPLIES.etcdSource,
  },
  SOURCE_GRPC_PROXY: {
    what: '--source-endpoints names an `etcd grpc-proxy`, which makes --source=watch less efficient.',
    why: 'The proxy does not answer watch progress requests. With --prefix, etcd-syncer therefore has to reread quiet prefixes. That adds load to the primary, and with several prefixes it delays the replication of every write.',
    action:
      "If the primary's members are reachable, list their client URLs in --source-endpoints instead of the proxy, and restart etcd-syncer. If they are not, no action is needed.",
    effect: 'reported',
    appliesTo: APPLIES.watch,
  },
  SOURCE_WATCH_SILENT: {
    what: "The primary has newer revisions, but etcd-syncer's watch delivers nothing.",
    why: 'A proxy or load balancer lost its connection to the primary without closing the one to etcd-syncer, or the primary member is overloaded.',
    action:
      "No action is needed for a single occurrence: etcd-syncer reopens the watch on a new connection. If the error repeats and --source-endpoints names a proxy or load balancer, restart etcd-syncer with the members' own URLs. If it already names the members, check their load.",
    effect: 'retried',
    appliesTo: APPLIES.watch,
  },
  SOURCE_PATCH_FIRST: {
    what: 'The primary needs a later 3.5 patch release before it is upgraded to 3.6.',
    why: "Before 3.5.26, a member that was promoted can remain recorded as a learner (non-voting member). etcd 3.6 counts it in addition to etcd-syncer's learner, and fails to start with `membership: too many learner members in cluster`.",
    action:
      'No action is needed while the primary stays on 3.5. Before you move it to 3.6, upgrade every member to 3.5.26 or later. If you cannot, stop the service and run `etcd-syncer leave` before the upgrade; afterwards, start it with --join. The first start fails with SEAT_LEFT, and names a file to delete.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  SOURCE_ENTRY_UNKNOWN: {
    what: "The primary's log has an entry that etcd-syncer does not recognize, so replication cannot get past it.",
    why: 'The primary runs a newer minor version than this etcd-syncer knows, or the entry is corrupt.',
    action:
      "Compare the primary's version (`etcdctl --endpoints=SOURCE endpoint status`) with docs/reference/limits.md. If it is newer, upgrade etcd-syncer and start it again. If it is supported, stop the service, and report a bug with the output of `etcd-syncer log dump --data-dir=DIR --from=N --to=N`, where N is the entry number in the message.",
    effect: 'stops',
    appliesTo: ['raft'],
  },
  SOURCE_UNHEARD: {
    what: 'The active etcd-syncer instance (--ha) lost contact with the primary, and handed replication to an instance that can reach it.',
    why: "The network between this instance and the primary is down, or the primary cannot reach this instance's peer port. No data was lost.",
    action:
      "Confirm with `etcd-syncer status` that another instance is active. Then test the connections between this instance's host and the primary in both directions, and repair the network. This instance stays up as a spare, and needs no restart.",
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  SOURCE_SPACE: {
    what: "A snapshot transfer was aborted, or `preflight` predicts that it would be, because it would fill the primary's quota.",
    why: 'While a member sends a snapshot, its database grows by about 8 KB with each write. At the current write rate and transfer speed it would reach --quota-backend-bytes, and the primary would reject all writes. The standby stays behind until a transfer succeeds.',
    action:
      "Give the primary more headroom: raise --quota-backend-bytes on its members, or compact and defragment them. Leave etcd-syncer running: it retries by itself. If that is not enough, in mirror mode avoid the slow transfer: run `etcdctl snapshot save` on a primary member's host, where it finishes quickly, and copy the file to etcd-syncer's host. Stop the service, run `etcd-syncer bootstrap --snapshot=FILE` with the same options as `run`, and start the service.",
    effect: 'retried',
    appliesTo: APPLIES.etcdSource,
  },
  SOURCE_SPACE_UNKNOWN: {
    what: "etcd-syncer cannot tell whether a snapshot transfer, which makes the sender's database grow, would fill the primary's quota.",
    why: 'The sending member is not reachable at --source-endpoints or its advertised client URLs, or neither Status nor /metrics reports its database size or quota. The message says what is assumed instead.',
    action:
      'While the transfer runs, compare DB SIZE in `etcdctl --endpoints=SOURCE endpoint status --cluster` with its --quota-backend-bytes, and stop etcd-syncer if the two get close. For future transfers, list all members of the primary in --source-endpoints, and let etcd-syncer read their /metrics.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  SNAPSHOT_REFUSED: {
    what: "etcd-syncer could not accept a snapshot from the primary's leader. The standby stays behind until it does.",
    why: "The disk of etcd-syncer's data directory is full or unresponsive, the snapshot is damaged, the leader does not confirm it, or it could replace the last copy of writes that a rehearsal has held back. The message gives the cause.",
    action:
      "If the message mentions disk space, free twice the primary's DB SIZE (`etcdctl --endpoints=SOURCE endpoint status`) in --data-dir. If the disk is unresponsive, check `dmesg` and repair it. If the snapshot is damaged, make another member the leader, with the command in the message. If the message mentions received writes, end any rehearsal, and make sure that the standby is reachable. For any other cause, read the log of the primary's leader if the error repeats. Leave etcd-syncer running: the transfer is retried within a few minutes.",
    effect: 'retried',
    appliesTo: APPLIES.learner,
  },
  SNAPSHOT_SENDER_DAMAGED: {
    what: 'A member sent a damaged snapshot. etcd-syncer has discarded it, and asks the other members.',
    why: "The member's database has a damaged page, usually because of a faulty disk or a power cut. etcd keeps running until it reads that page, and every backup from this member is damaged too.",
    action:
      "Check the member's disk with `dmesg`. Then replace the member that the message names: remove it from its cluster, delete its data directory, and add it again. Until then, take backups from another member. If it is the only member, keep its data directory: restore a primary from a backup, and start a standby or an old primary empty.",
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_ROUNDS: {
    what: 'The primary sends one snapshot after another, and etcd-syncer never catches up.',
    why: "A transfer takes so long that the primary has discarded the following log entries by the time it ends. etcd-syncer pauses between attempts, because each one uses bandwidth and makes the primary's database grow.",
    action:
      "Restart the primary's members one at a time with a higher --snapshot-catchup-entries (3.5.14 and later 3.5: --experimental-snapshot-catchup-entries; older releases have none). Use at least 2 × writes per second × transfer seconds. `etcdctl --endpoints=SOURCE endpoint status` gives both: the growth of RAFT INDEX per second, and DB SIZE divided by your bandwidth. Leave etcd-syncer running: it keeps trying, and may also succeed when the primary is less busy.",
    effect: 'retried',
    appliesTo: APPLIES.learner,
  },
  POISON_TXN: {
    what: "The primary's log has a transaction that crashes every etcd member.",
    why: 'A client triggered a bug in etcd, for example with a transaction that deletes a range and then puts a key in that range with ignore_value or ignore_lease. The members crash again at every restart. The standby has not applied the transaction.',
    action:
      "Stop the client that sent the transaction, if you know it. Then fail over with `etcd-syncer promote --accept-loss`; if that stops at the same entry, stop the service and add --standby-only. If you cannot fail over, copy the members' etcd data directories, and restore the primary from a backup, which loses later writes. To see the transaction, stop the service and run `etcd-syncer log dump --data-dir=DIR --from=N --to=N`, where N is the entry number in the message.",
    effect: 'stops',
    appliesTo: ['raft'],
  },
  ENTRY_AMBIGUOUS: {
    what: "The primary's members may have applied one request differently, so they may now hold different values.",
    why: "For a few kinds of request, etcd's result depends on the member's patch version and build, on alarms, or (up to 3.6) on which member the client was connected to. The standby got the result of a member that the client was not connected to, unless that would have deleted something that the primary still has.",
    action:
      'Take the keys from the `entry` field of the log line, and read them on each primary member and at the standby: `etcdctl --endpoints=URL get KEY --consistency=s`. If all values agree, no action is needed. If they differ, write the correct value at the primary again, which repairs every member and the standby. If your clients all use one member, restart etcd-syncer with its client URL in --reference-member, so that its result wins in future. If the entry grants a permission, compare `etcdctl role get ROLE` on both clusters; if they differ, always revoke a permission of that role before you grant it again.',
    effect: 'reported',
    appliesTo: ['raft'],
  },
  V2_KEYS_LEFT_OUT: {
    what: 'The primary has v2 API keys, which are not replicated.',
    why: 'etcd 3.4 and 3.5 with --enable-v2 keep them in a separate store, which does not exist in 3.6 or 3.7. Old versions of flannel and Patroni write there.',
    action:
      'List them at the primary with `ETCDCTL_API=2 etcdctl ls --recursive /`. If nothing uses them, no action is needed. If something does, move that client to the v3 API, or copy the keys yourself: the standby will not have them after a failover.',
    effect: 'reported',
    appliesTo: APPLIES.etcdSource,
  },
  PEER_CLUSTER_MISMATCH: {
    what: 'A server that etcd-syncer took for a member of the primary belongs to another cluster.',
    why: 'A peer URL is wrong, or its address now belongs to another cluster.',
    action:
      'Get the peer URLs from `etcdctl --endpoints=SOURCE member list`. If --source-peers lists a different one, correct it and restart etcd-syncer. If the URLs are right, run `curl URL/members` on each from this host to find the one that leads to another cluster, and fix its DNS record or route; etcd-syncer then reconnects by itself.',
    effect: 'retried',
    appliesTo: APPLIES.learner,
  },
  PEER_ELSEWHERE: {
    what: "From etcd-syncer's host, a peer URL of the primary reaches a different server.",
    why: "A primary member advertises an address such as etcd's default, http://localhost:2380, which on etcd-syncer's host means another server. etcd-syncer does not join the primary until this is fixed.",
    action:
      'Restart that member of the primary with --listen-peer-urls on an address that other hosts can reach, then run the `etcdctl member update` command in the message. If you cannot change the primary, restart etcd-syncer with --source-peers set to a URL that does reach the member, such as a tunnel.',
    effect: 'retried',
    appliesTo: APPLIES.learner,
  },
  PEER_REMOVED: {
    what: 'A member of the primary reports that etcd-syncer was removed from the cluster.',
    why: "etcd-syncer's learner (its non-voting membership in the primary) was removed with `etcdctl member remove` or `etcd-syncer leave`.",
    action:
      'Find out why the learner was removed. If that was meant to end replication, disable the etcd-syncer service. If the primary was restored from a backup, follow `etcd-syncer explain SOURCE_HISTORY_DIVERGED`. If it was a mistake, restart etcd-syncer with --join, which adds a new learner.',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  PEER_UNREACHABLE: {
    what: 'A member of the primary cannot be reached. `preflight` also reports this for the standby.',
    why: 'The connection was refused or timed out, or TLS failed. The message gives the cause.',
    action:
      "If the member in the message is known to be down, no action is needed. If it should be up, test its URL from etcd-syncer's host with `curl -v`, and fix the network or the certificates. A running etcd-syncer reconnects by itself.",
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  PEER_INCOMPATIBLE: {
    what: 'A member of the primary rejected the etcd version that etcd-syncer announces.',
    why: 'The member answered `incompatible version` (HTTP 412). It may run a newer etcd than this etcd-syncer supports.',
    action:
      'Compare the versions in `etcdctl --endpoints=SOURCE endpoint status --cluster` with docs/reference/limits.md. If a member is newer, upgrade etcd-syncer. If all are supported, report a bug with that output.',
    effect: 'retried',
    appliesTo: APPLIES.learner,
  },
  PEER_FORGED: {
    what: 'etcd-syncer dropped raft messages that may be forged.',
    why: 'The messages claimed to come from a member of the primary, but arrived without mutual TLS and with a raft term that no member has confirmed. Either etcd-syncer cannot reach that member to confirm the term, or another host is posing as the member.',
    action:
      "Run `etcd-syncer status`. If a member of the primary is not connected, repair the connection from this host to that member. If all are connected, allow only the primary's members through the firewall to etcd-syncer's peer port, and set up mutual TLS (docs/2-set-up/security.md).",
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  CLOCK_SKEW: {
    what: "The clock of etcd-syncer's host differs from a member's by seconds.",
    why: 'One of the hosts does not synchronize its clock. This affects certificate validation and log timestamps, but not replication.',
    action:
      "Compare `date -u` on etcd-syncer's host and on the member in the message, and set up NTP on the one whose clock is wrong. etcd-syncer needs no restart.",
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
} as const satisfies ErrorSection;
