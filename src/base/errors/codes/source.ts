import { APPLIES } from '../../model/configuration.ts';
import type { ErrorsOfSubject } from './description.ts';

const CORRECT_LOGIN = 'Correct --source-user and its password.';

/** Errors of the source, its members, and the data that they send. */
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
    what: 'No member of the source answers.',
    why: 'The network, TLS or the URLs are wrong, or the source is down.',
    action: 'Check --source-peers or --source-endpoints and the peer certificates.',
    actionIn: {
      watch:
        'Check that the source is running, and that this host reaches the client URLs in --source-endpoints.',
      zookeeper:
        'Check that the ensemble is running and has a leader, and that this host reaches --source-endpoints (quorum ports) or --source-client-endpoints (client ports).',
    },
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  SOURCE_UNAUTHORISED: {
    what: 'The source refuses our user or password, or wants one.',
    why: 'Its auth is on, and --source-user or its password is missing or wrong.',
    action: 'Correct --source-user and its password, or name the members with --source-peers.',
    actionIn: {
      watch: CORRECT_LOGIN,
      zookeeper: CORRECT_LOGIN,
      replica: CORRECT_LOGIN,
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SOURCE_PERMISSION: {
    what: 'Our user at the source may not list or change its members, or read what `check` compares.',
    why: 'Adding and removing members, and reading users and roles, needs the root role.',
    action: 'Grant our user the root role at the source, or add the seat by hand.',
    actionIn: {
      watch:
        'Grant --source-user read access to the replicated keys, or the root role to replicate users and roles too.',
      zookeeper: 'Give --source-user read access in the ACLs of the replicated nodes.',
      replica: 'Grant --source-user the root role at the source.',
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SOURCE_REFUSED: {
    what: 'The source refused a request to list or change its members, or to be read.',
    why: 'The message has its own words.',
    action:
      'Fix the cause that the message names. With --source=raft, the learner can also be added by hand.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SOURCE_CLUSTER_MISMATCH: {
    what: 'The source is another cluster than the one the data directory belongs to.',
    why: 'The cluster ID differs: the URLs point elsewhere, or the cluster was created anew.',
    action:
      'Correct the URLs. If the source was recreated, or restored with another token, run `etcd-syncer resync` with the options of `run`: the service continues by itself with the source as it is now. Leased keys at the standby expire --lease-ttl-floor (10 minutes by default) after etcd-syncer last ran. Every start renews them, so leave the service to its supervisor until you have decided.',
    actionIn: {
      replica:
        'Correct the URLs. To follow a source that was recreated, start a new standby, and etcd-syncer with an empty data directory.',
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SOURCE_HISTORY_DIVERGED: {
    what: 'The source contradicts entries that it had already committed, lacks them, or never had our former seat.',
    why: 'The source was restored from a backup, was set up anew with the same URLs and token, was started with --force-new-cluster, or lost acknowledged data. Two histories must never be merged.',
    action:
      'The standby stays as it was, and no etcd-syncer writes to it until you decide. To follow the source as it is now, run `etcd-syncer resync` with the options of `run`: the service continues by itself, compares both sides and changes what differs. To use the standby in place of the source, run `etcd-syncer promote --accept-loss`. Leased keys at the standby expire --lease-ttl-floor (10 minutes by default) after etcd-syncer last ran. Every start renews them, so leave the service to its supervisor until you have decided. With --source=zookeeper the process stays up to renew them.',
    actionIn: {
      replica:
        'The standby stays as it was. To use it in place of the source, start one of its members with `etcd --force-new-cluster` (docs/replica-mode.md). To follow the source as it is now, start a new standby, and etcd-syncer with an empty data directory.',
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SOURCE_EVENTS_LOST: {
    what: 'Events of the source are missing, and it can no longer tell them.',
    why: 'With --source=watch: the source compacted them before they arrived, because etcd-syncer was stopped or the history is short. Or they did not fit into one message of 64 MiB. Or the source lost them: releases before 3.4.36 and 3.5.18 do when a compaction overtakes a watch.',
    action:
      'All keys are compared at once, and what differs is fetched; if nobody writes to the source, write any key there. If it comes again and again, upgrade the source, or let it keep its history for longer.',
    effect: 'reported',
    appliesTo: ['watch'],
  },
  SOURCE_UNSUPPORTED_VERSION: {
    what: 'A member of the source, or in preflight of the destination, runs an unsupported release of etcd.',
    why: '3.5.0 to 3.5.2 can corrupt members after a crash; lines before 3.4 are not supported.',
    action: 'Upgrade that cluster.',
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
    action: 'If you can, list the client URLs of the members in --source-endpoints instead.',
    effect: 'reported',
    appliesTo: ['watch'],
  },
  SOURCE_WATCH_SILENT: {
    what: 'The source has newer revisions, but a watch delivers nothing.',
    why: 'A proxy or load balancer has lost its own connection to the source without ending ours, or the member is overloaded.',
    action:
      'Nothing if it is rare: the watch is reopened on a new connection, after a growing wait. If it repeats, check what is between etcd-syncer and the members.',
    effect: 'retried',
    appliesTo: ['watch'],
  },
  SOURCE_PATCH_FIRST: {
    what: 'The source needs a later patch release of 3.5 before it goes to 3.6.',
    why: 'Members before 3.5.26 may keep a member that was promoted as a learner. 3.6 goes by that, counts our seat beside it, and does not start: `membership: too many learner members in cluster`.',
    action:
      "Bring every member to the newest 3.5, then to 3.6, as etcd wants it. Where that can't be, run `etcd-syncer leave` before, and take a new seat behind the upgrade.",
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  SOURCE_ENTRY_UNKNOWN: {
    what: 'The log holds an entry that no supported member could apply.',
    why: 'The source runs a newer line than this version knows, or the entry is damaged.',
    action: 'Run `etcd-syncer log dump` for the index in the message and upgrade etcd-syncer.',
    effect: 'stops',
    appliesTo: ['raft'],
  },
  SOURCE_UNHEARD: {
    what: 'The replica that wrote did not hear the source, and has left writing to one that reaches it.',
    why: 'The network between this replica and the source is interrupted, or its peer port is not reached.',
    action: 'Mend that network. Nothing was lost: this one stands by, and follows the other.',
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  SOURCE_SPACE: {
    what: 'The source has not the room to send us its snapshot.',
    why: 'While a member sends a snapshot, no page that is freed in its database is used again: each overwrite takes some 8 KB. Under the writes of now its database would reach --quota-backend-bytes before all has come, and the source would take no writes any more. So the transfer was broken off, and the destination stays behind.',
    action:
      "Seed from a backup: `etcdctl snapshot save` next to the source, then `etcd-syncer bootstrap --snapshot=FILE`. Or raise --quota-backend-bytes of the source's members, or compact and defragment them, or give the link more bandwidth. It is tried again by itself, after growing pauses.",
    effect: 'retried',
    appliesTo: APPLIES.etcdSource,
  },
  SOURCE_SPACE_UNKNOWN: {
    what: 'It is not known how much room the source has left while it sends its snapshot.',
    why: 'The member that sends it is reached by none of --source-endpoints and the client URLs that it names, or shows its database or its quota neither by Status nor by /metrics. The message says what is assumed.',
    action:
      'Name all members in --source-endpoints, and let us reach /metrics there. Or look yourself: `etcdctl endpoint status --cluster` against --quota-backend-bytes.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  SNAPSHOT_REFUSED: {
    what: 'A snapshot that the leader sent could not be taken.',
    why: 'The disk of the data directory hangs or has no room for it, or it is damaged, or the leader does not confirm it; the message has the cause. The leader no longer holds the entries that we lack, so the destination stays behind.',
    action:
      "Repair a disk that hangs, or make room for twice the size of the source's database. It is tried again by itself, after some minutes at the most.",
    effect: 'retried',
    appliesTo: APPLIES.learner,
  },
  SNAPSHOT_ROUNDS: {
    what: 'The source sends one snapshot after another, and we never catch up.',
    why: 'Its members drop the log behind a snapshot before it has come to us over the link. Pauses are made between snapshots, for each takes the uplink of the source, and lets its database grow.',
    action:
      'Raise --snapshot-catchup-entries of the source (3.5: --experimental-snapshot-catchup-entries) to its writes during two transfers. Or give the link more bandwidth, or run etcd-syncer in the hour with the fewest writes.',
    effect: 'retried',
    appliesTo: APPLIES.learner,
  },
  POISON_TXN: {
    what: 'The log holds a transaction that makes every etcd member crash.',
    why: 'It deletes a range and puts a key of it with ignore_value or ignore_lease in one transaction (an etcd fault).',
    action: 'The source cannot advance either. Repair it first; nothing was replayed.',
    effect: 'stops',
    appliesTo: ['raft'],
  },
  ENTRY_AMBIGUOUS: {
    what: 'Members of the source may disagree on what an entry did.',
    why: 'Up to 3.6 the proposing member checks ranges in a transaction that other members skip; alarms and patch levels differ likewise, and which patch took an entry from before an upgrade is not known.',
    action:
      'The reading of a member that did not propose it was taken. Compare the named keys on all members. With --reference-member one member decides such entries from then on.',
    effect: 'reported',
    appliesTo: ['raft'],
  },
  V2_KEYS_LEFT_OUT: {
    what: 'The source has keys of the v2 API, and they are not replicated.',
    why: 'Members of 3.4 and 3.5 that run with --enable-v2 keep them in a store of their own, which no destination of 3.6 or 3.7 has. Old versions of flannel and Patroni write there.',
    action:
      'Have their clients use the v3 API, or copy them yourself before a cut-over: `ETCDCTL_API=2 etcdctl ls --recursive /` lists them. If nobody needs them there is nothing to do.',
    effect: 'reported',
    appliesTo: APPLIES.etcdSource,
  },
  PEER_CLUSTER_MISMATCH: {
    what: 'A peer belongs to another cluster.',
    why: 'It answered 412 to our cluster ID, or sent us its own.',
    action: 'Check --source-peers.',
    effect: 'retried',
    appliesTo: APPLIES.learner,
  },
  PEER_ELSEWHERE: {
    what: 'A peer URL of the source leads to another server from here.',
    why: "A member names an address that is another host at each place, such as http://localhost:2380, etcd's default: on the host of the standby that is the standby. No seat is taken.",
    action:
      "Have the member listen where it is reached from everywhere (--listen-peer-urls; etcd's default is localhost, too), and say so with the `etcdctl member update` of the message: --initial-advertise-peer-urls counts for new clusters only. Or name with --source-peers what leads there from here, as a tunnel does.",
    effect: 'retried',
    appliesTo: APPLIES.learner,
  },
  PEER_REMOVED: {
    what: 'A member of the source says that our member ID was removed.',
    why: 'It answered 410 to our stream.',
    action: 'See SEAT_REMOVED.',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  PEER_UNREACHABLE: {
    what: 'A member of the source, or in preflight of the destination, cannot be reached.',
    why: 'Connection refused, timed out, or TLS failed; the message has the cause.',
    action: 'Nothing when the member is down. Otherwise check network and certificates.',
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  PEER_INCOMPATIBLE: {
    what: 'A member of the source refuses our version.',
    why: 'It answered 412 `incompatible version`.',
    action: 'Report it with the versions of all members.',
    effect: 'retried',
    appliesTo: APPLIES.learner,
  },
  PEER_FORGED: {
    what: 'Messages came in the name of a member, in a term that no member has shown.',
    why: 'They came by POST without mutual TLS: somebody else reaches our peer port and knows the IDs of the source, or a member can reach us while we cannot dial it. They were dropped.',
    action: 'Fence the peer ports of the source and ours, best with mutual TLS.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  CLOCK_SKEW: {
    what: 'Our clock and that of a member differ by seconds.',
    why: 'One of the hosts has no time synchronisation. Certificates and times in logs are judged by clocks; replication is not.',
    action: 'Set up NTP on the host that is wrong.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
} as const satisfies ErrorsOfSubject;
