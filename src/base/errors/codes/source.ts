import { APPLIES } from '../../model/configuration.ts';
import type { ErrorSection } from './description.ts';

const CORRECT_LOGIN = 'Correct --source-user and its password.';

/**
 * Errors of the source, its members, and the data that they send. In the texts, "the standby" and
 * "the destination" are the same cluster, and SEAT_* codes (learner.ts) concern etcd-syncer's
 * learner in the source. Published codes never change, so rely on `what` where a name is obscure.
 */
export const SOURCE_ERRORS = {
  PREFIX_UNMATCHED: {
    what: 'A --prefix matches nothing at the source, or an --exclude-prefix has no effect.',
    why: 'It is misspelled, contains a wildcard, or the keys do not exist yet. Prefixes are literal. For ZooKeeper they are whole paths from the root, including any chroot.',
    action:
      'Correct the option. If the keys will be created later, ignore the warning: they are replicated when they appear.',
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  SOURCE_UNREACHABLE: {
    what: 'No member of the source responds.',
    why: 'The source is down, its URLs are wrong, or there is a network or TLS problem.',
    action:
      "Check that the source is running, that etcd-syncer's host can reach --source-peers or --source-endpoints, and that the peer certificates are valid.",
    actionIn: {
      watch:
        "Check that the source is running, and that etcd-syncer's host can reach the client URLs in --source-endpoints.",
      zookeeper:
        "Check that the ensemble is running and has a leader, and that etcd-syncer's host can reach --source-endpoints (quorum ports) or --source-client-endpoints (client ports).",
    },
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  SOURCE_UNAUTHORISED: {
    what: "The source rejected etcd-syncer's credentials, or requires them.",
    why: 'The source has auth enabled, and --source-user or its password is missing or wrong.',
    action:
      "Correct --source-user and its password, or list the peer URLs of the source's members in --source-peers.",
    actionIn: {
      watch: CORRECT_LOGIN,
      zookeeper: CORRECT_LOGIN,
      replica: CORRECT_LOGIN,
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SOURCE_PERMISSION: {
    what: "etcd-syncer's user at the source lacks a required permission.",
    why: 'It may not list or change members, or read the data to replicate or check. In etcd, adding and removing members, and reading users and roles, require the root role.',
    action:
      'Grant --source-user the root role at the source: `etcdctl user grant-role USER root`. If only joining was denied, you can instead add etcd-syncer as a learner (non-voting member) yourself: `etcdctl member add NAME --learner --peer-urls=URL`, with the URL in --initial-advertise-peer-urls.',
    actionIn: {
      watch:
        'Grant --source-user read access to the replicated keys, or the root role to replicate users and roles too.',
      zookeeper: 'Give --source-user read access in the ACLs of the replicated nodes.',
      replica:
        'Grant --source-user the root role at the source: `etcdctl user grant-role USER root`.',
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SOURCE_REFUSED: {
    what: 'The source rejected a read or a membership request.',
    why: 'It returned an error for which etcd-syncer has no more specific code. The message quotes that error.',
    action:
      "Fix the cause that the message names, then try again. If it is unclear, search the source's logs for the quoted error. If --join was rejected, you can run `etcdctl member add NAME --learner --peer-urls=URL` at the source yourself, with the URL in --initial-advertise-peer-urls, and restart etcd-syncer.",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SOURCE_CLUSTER_MISMATCH: {
    what: "etcd-syncer's data directory belongs to a different source cluster.",
    why: 'The cluster ID differs: the URLs point to another cluster, or the source was recreated. In mirror mode, leased keys at the standby expire --lease-ttl-floor (10 minutes by default) after etcd-syncer last ran. Every start renews them.',
    action:
      'Let the supervisor keep restarting the service until you have decided, or leased keys at the standby expire. If the source\'s URLs are wrong, correct them. If the source was recreated or restored, the standby may hold the newest data: see "The source was restored" in docs/maintenance.md. To overwrite the standby with the new source, run `etcd-syncer resync` with the same options as `run`.',
    actionIn: {
      replica:
        "If the source's URLs are wrong, correct them. To replicate a source that was recreated, set up a new standby and start etcd-syncer with an empty --data-dir.",
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SOURCE_HISTORY_DIVERGED: {
    what: "The source's history has diverged from what was replicated.",
    why: "The source has changed or lost entries that it had committed, or has no record of etcd-syncer's earlier learner (non-voting membership). It was restored from a backup, recreated with the same URLs and token, or started with --force-new-cluster, or it lost acknowledged data. Two histories must never be merged. The standby is unchanged, and no etcd-syncer writes to it until you decide which side to keep. In mirror mode, leased keys at the standby expire --lease-ttl-floor (10 minutes by default) after etcd-syncer last ran. Every start renews them. With --ha or --source=zookeeper, the process stays up to renew them instead of exiting.",
    action:
      'Let the supervisor keep restarting the service until you have decided which side to keep, or leased keys at the standby expire. To keep the standby and use it in place of the source, run `etcd-syncer promote --accept-loss`. To keep the source and overwrite the standby, which may hold newer data, run `etcd-syncer resync` with the same options as `run`.',
    actionIn: {
      replica:
        'To use the standby in place of the source, start one of its members with `etcd --force-new-cluster` ("Without etcd-syncer" in docs/replica-mode.md). To replicate the source as it is now, set up a new standby and start etcd-syncer with an empty --data-dir.',
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SOURCE_EVENTS_LOST: {
    what: 'The watch missed events that the source can no longer deliver.',
    why: 'The source compacted them before they were delivered, because etcd-syncer was stopped or the source keeps little history. Events are also lost if they exceed the message limit of 64 MiB, and etcd before 3.4.36 and 3.5.18 drops them when a compaction overtakes a watch. etcd-syncer immediately compares all keys and fetches those that differ.',
    action:
      "If the source is idle, write any key there so that etcd-syncer can finish its comparison. If this happens often, upgrade the source, or make it keep more history (etcd's --auto-compaction-retention).",
    effect: 'reported',
    appliesTo: ['watch'],
  },
  SOURCE_UNSUPPORTED_VERSION: {
    what: 'A member of the source runs an unsupported release of etcd. `preflight` also reports this for the destination.',
    why: 'etcd before 3.4 is not supported. Neither are 3.5.0 to 3.5.2, which can corrupt a member after a crash.',
    action: 'Find the old members with `etcdctl endpoint status --cluster`, and upgrade them.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SOURCE_NOT_ETCD: {
    what: 'The source speaks the etcd API, but is not etcd.',
    why: 'It reports no cluster ID. kine, the default datastore of k3s, is such a server: it has no raft log, and its ranges, versions and leases differ from those of etcd, so a copy would be incomplete.',
    action:
      'Replicate the SQL database behind kine with its own tools, or move k3s to embedded etcd (`k3s server --cluster-init`) and use that as the source.',
    effect: 'stops',
    appliesTo: APPLIES.etcdSource,
  },
  SOURCE_GRPC_PROXY: {
    what: 'The watch source is reached through `etcd grpc-proxy`, which does not answer progress requests.',
    why: 'Without them a quiet prefix looks the same as a broken watch. With --prefix, etcd-syncer reads the keys of a quiet prefix again to tell the two apart. That adds load to the source, and with several prefixes it delays every write.',
    action:
      "If possible, list the client URLs of the source's members in --source-endpoints instead of the proxy.",
    effect: 'reported',
    appliesTo: ['watch'],
  },
  SOURCE_WATCH_SILENT: {
    what: 'The source has newer revisions, but a watch delivers nothing.',
    why: 'A proxy or load balancer lost its connection to the source without closing the one to etcd-syncer, or the source member is overloaded. etcd-syncer reopens the watch on a new connection, with backoff.',
    action:
      "No action is needed if this is rare. If it repeats, check the proxies and load balancers between etcd-syncer and the source. If there are none, check the load on the source's members.",
    effect: 'retried',
    appliesTo: ['watch'],
  },
  SOURCE_PATCH_FIRST: {
    what: 'The source needs a later 3.5 patch release before it is upgraded to 3.6.',
    why: "Before 3.5.26, a member that was promoted can remain recorded as a learner (non-voting member). etcd 3.6 counts it in addition to etcd-syncer's learner, and fails to start with `membership: too many learner members in cluster`.",
    action:
      'Upgrade every member of the source to the latest 3.5 release before moving to 3.6, as etcd recommends. If you cannot, run `etcd-syncer leave` before the upgrade and add a new learner afterwards.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  SOURCE_ENTRY_UNKNOWN: {
    what: "The source's log has an entry that no supported release of etcd can apply.",
    why: 'The source runs a newer minor version than this etcd-syncer knows, or the entry is corrupt.',
    action:
      'If the source runs a newer etcd, upgrade etcd-syncer. Otherwise stop the service, inspect the entry with `etcd-syncer log dump --data-dir=DIR --from=INDEX --to=INDEX`, using the index in the message, and report a bug.',
    effect: 'stops',
    appliesTo: ['raft'],
  },
  SOURCE_UNHEARD: {
    what: 'The active etcd-syncer instance (--ha) lost contact with the source, and stepped down in favor of an instance that can reach it.',
    why: "The network between this instance and the source is down, or the source cannot reach this instance's peer port. No data was lost: this instance is now passive, and follows the new active instance.",
    action:
      "Test the connections between this instance's host and the source in both directions, and repair the network.",
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  SOURCE_SPACE: {
    what: 'A snapshot transfer was aborted because it would have filled the quota of the source.',
    why: 'While a member sends a snapshot, it cannot reuse freed database pages, so each overwrite takes about 8 KB. At the current write rate its database would reach --quota-backend-bytes before the transfer finished, and the source would reject all writes. The destination stays behind until a transfer succeeds. The transfer is retried automatically, with backoff.',
    action:
      "Seed from a backup: run `etcdctl snapshot save` close to the source, then `etcd-syncer bootstrap --snapshot=FILE`. Alternatively, raise --quota-backend-bytes on the source's members, compact and defragment them, or add network bandwidth.",
    effect: 'retried',
    appliesTo: APPLIES.etcdSource,
  },
  SOURCE_SPACE_UNKNOWN: {
    what: "etcd-syncer cannot tell how much of the source's quota is left during a snapshot transfer.",
    why: 'The sending member is not reachable at --source-endpoints or its advertised client URLs, or neither Status nor /metrics reports its database size or quota. The message says what is assumed instead.',
    action:
      'List all members of the source in --source-endpoints, and allow etcd-syncer to read their /metrics. Otherwise monitor it yourself: compare the database size in `etcdctl endpoint status --cluster` with --quota-backend-bytes.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  SNAPSHOT_REFUSED: {
    what: "etcd-syncer could not accept a snapshot from the source's leader.",
    why: "The disk of etcd-syncer's data directory is full or unresponsive, the snapshot is damaged, or the leader does not confirm it. The message gives the cause. The leader has discarded the entries that etcd-syncer needs, so the destination stays behind until a snapshot is accepted. The transfer is retried automatically within a few minutes.",
    action:
      "If the disk of --data-dir is full, free twice the size of the source's database. If it is unresponsive, repair it. For other causes, wait for the retry, and check the log of the source's leader if the error repeats.",
    effect: 'retried',
    appliesTo: APPLIES.learner,
  },
  SNAPSHOT_ROUNDS: {
    what: 'The source sends one snapshot after another, and etcd-syncer never catches up.',
    why: "The members discard the entries that follow a snapshot before its transfer finishes. etcd-syncer pauses between snapshots, because each one uses the source's bandwidth and makes its database grow.",
    action:
      'Raise --snapshot-catchup-entries at the source (3.5: --experimental-snapshot-catchup-entries) to the number of writes during two transfers. Alternatively, add network bandwidth, or let etcd-syncer catch up when the write rate is lowest.',
    effect: 'retried',
    appliesTo: APPLIES.learner,
  },
  POISON_TXN: {
    what: "The source's log has a transaction that crashes every etcd member.",
    why: 'The transaction deletes a range, and also puts a key in that range with ignore_value or ignore_lease. This triggers a bug in etcd. The transaction was not applied at the destination.',
    action:
      'The source cannot get past this entry either. Fail over to the destination, which has not applied it (if `promote` stops at the same entry, see "Manual promotion" in docs/failover.md), or restore the source from a backup. To see the transaction, stop the service and run `etcd-syncer log dump --data-dir=DIR --from=INDEX --to=INDEX` with the entry number in the message.',
    effect: 'stops',
    appliesTo: ['raft'],
  },
  ENTRY_AMBIGUOUS: {
    what: 'Members of the source may disagree on the result of an entry.',
    why: 'Up to etcd 3.6, the member that proposes a transaction checks ranges that the other members skip. Results can also depend on alarms and patch versions, and after an upgrade it is unknown which patch version applied an older entry. etcd-syncer used the result of a member that did not propose the entry.',
    action:
      'Compare the keys in the message on each member of the source: `etcdctl --endpoints=MEMBER get KEY`. If they agree, no action is needed. If they differ, write the correct value at the source again, which repairs every member and the destination. To follow the member that your clients use in future, set --reference-member to its client URL.',
    effect: 'reported',
    appliesTo: ['raft'],
  },
  V2_KEYS_LEFT_OUT: {
    what: 'The source has v2 API keys, which are not replicated.',
    why: 'etcd 3.4 and 3.5 with --enable-v2 keep them in a separate store, which does not exist in 3.6 or 3.7. Old versions of flannel and Patroni write there.',
    action:
      'List them at the source with `ETCDCTL_API=2 etcdctl ls --recursive /`. If they are still in use, move their clients to the v3 API, or copy the keys yourself before a promotion.',
    effect: 'reported',
    appliesTo: APPLIES.etcdSource,
  },
  PEER_CLUSTER_MISMATCH: {
    what: 'A server that etcd-syncer took for a member of the source belongs to another cluster.',
    why: "It rejected the source's cluster ID with HTTP 412, or sent a different cluster ID.",
    action:
      'From this host, check that every URL in --source-peers, and every peer URL in `etcdctl member list` at the source, reaches a member of the source. Correct the URL that reaches another cluster.',
    effect: 'retried',
    appliesTo: APPLIES.learner,
  },
  PEER_ELSEWHERE: {
    what: "From etcd-syncer's host, a peer URL of the source reaches a different server.",
    why: "A member advertises an address that depends on where it is used, such as etcd's default, http://localhost:2380. On the standby's host, that address is the standby. etcd-syncer does not join the source until this is fixed.",
    action:
      "Make the source member listen on an address that other hosts can reach (--listen-peer-urls, which also defaults to localhost). Then run the `etcdctl member update` command in the message, because --initial-advertise-peer-urls only affects new clusters. Alternatively, set --source-peers to a URL that reaches the member from etcd-syncer's host, such as a tunnel.",
    effect: 'retried',
    appliesTo: APPLIES.learner,
  },
  PEER_REMOVED: {
    what: "A member of the source reports that etcd-syncer's member ID was removed.",
    why: "It responded to a stream request with HTTP 410: etcd-syncer's learner (its non-voting membership in the source) no longer exists.",
    action:
      'If the source was restored from a backup, see SOURCE_HISTORY_DIVERGED first. Otherwise run `etcdctl member add NAME --learner --peer-urls=URL` at the source, with the same peer URL, and restart etcd-syncer.',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  PEER_UNREACHABLE: {
    what: 'A member of the source cannot be reached. `preflight` also reports this for the destination.',
    why: 'The connection was refused or timed out, or TLS failed. The message gives the cause.',
    action:
      "No action is needed if the member is known to be down. Otherwise test its URL from etcd-syncer's host with `curl -v`, and fix the network or the certificates.",
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  PEER_INCOMPATIBLE: {
    what: 'A member of the source rejected the etcd version that etcd-syncer announces.',
    why: 'It responded with HTTP 412 `incompatible version`.',
    action:
      "Report a bug with the versions of the source's members, from `etcdctl endpoint status --cluster`.",
    effect: 'retried',
    appliesTo: APPLIES.learner,
  },
  PEER_FORGED: {
    what: 'etcd-syncer dropped raft messages that may be forged.',
    why: "They claimed to come from a member, but arrived by POST without mutual TLS, in a term that no member has reported. Either another host can reach the peer port and knows the source's IDs, or a member can reach etcd-syncer while etcd-syncer cannot reach that member.",
    action:
      "Check that etcd-syncer's host can reach every member of the source. Restrict access to the peer ports of the source and of etcd-syncer, preferably with mutual TLS.",
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  CLOCK_SKEW: {
    what: "The clock of etcd-syncer's host differs from a member's by seconds.",
    why: 'One of the hosts does not synchronize its clock. This affects certificate validation and log timestamps, but not replication.',
    action: 'Compare `date -u` on both hosts, and set up NTP on the one whose clock is wrong.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
} as const satisfies ErrorSection;
