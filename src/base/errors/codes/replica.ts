import type { ErrorSection } from './description.ts';

/**
 * Errors of the standby cluster in replica mode, where etcd-syncer is its raft leader. The
 * standby's "real" members are etcd processes; its "virtual" members are impersonated by etcd-
 * syncer, which thereby holds the majority. Published codes never change, so rely on `what` where a
 * name is obscure.
 */
export const REPLICA_ERRORS = {
  STANDBY_UNREACHABLE: {
    what: 'No member of the standby responds on its peer port.',
    why: 'The members are not running yet, --standby-peers is wrong, or there is a network or TLS problem.',
    action:
      "If the standby's members are down, start them. Otherwise check that --standby-peers lists their peer URLs, and test those from etcd-syncer's host with `curl -v`.",
    effect: 'retried',
    appliesTo: ['replica'],
  },
  STANDBY_MEMBERS: {
    what: "The standby's membership is not what --mode=replica requires.",
    why: 'Replica mode needs a dedicated cluster of n real members and n + 1 virtual members, which etcd-syncer impersonates. The message says what differs.',
    action:
      'Follow "Set up the standby" in docs/replica-mode.md. To replicate to an existing cluster, use --mode=mirror.',
    effect: 'stops',
    appliesTo: ['replica'],
  },
  STANDBY_VERSION: {
    what: '--mode=replica does not support this combination of etcd versions at the source and the standby.',
    why: "The standby's members apply the source's log themselves, so they must understand every entry and apply it as the source did.",
    action:
      "Run the standby on the source's minor version or the next one; docs/replica-mode.md lists the supported versions. For other combinations, use --mode=mirror.",
    effect: 'stops',
    appliesTo: ['replica'],
  },
  STANDBY_RELEASE_DIFFERS: {
    what: 'The etcd versions of the source and the standby may apply some requests differently.',
    why: 'Between these releases, etcd changed which requests it rejects for lack of permission, or while the source is out of space. Any resulting difference is detected at the next compaction (STANDBY_DIVERGED).',
    action: 'Run the same etcd release on both sides as soon as your upgrade allows.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_OTHER_SOURCE: {
    what: 'The standby holds data from a different source, so it is not overwritten.',
    why: 'Another etcd-syncer filled the standby, or the source was recreated.',
    action:
      "Check --source-endpoints and --standby-peers. If the source was recreated, the standby may hold the last copy of the old data. Only if that data is not needed, start the standby's members with empty data directories.",
    effect: 'stops',
    appliesTo: ['replica'],
  },
  STANDBY_AHEAD: {
    what: 'The standby has revisions that the source does not have, so it is not overwritten.',
    why: 'The source was restored from a backup or has otherwise lost its latest writes, and the standby may hold the only copy. It is also possible that a member of the standby applied an entry that it should not have.',
    action:
      "To keep the standby's data, use it in place of the source: start one of its members with `etcd --force-new-cluster` (\"Without etcd-syncer\" in docs/replica-mode.md). To discard the standby's data permanently and keep the source's, start the members of the standby with empty data directories.",
    effect: 'stops',
    appliesTo: ['replica'],
  },
  STANDBY_SNAPSHOT_OLD: {
    what: 'A snapshot of the source was not sent to the standby, because it is older than data that clients may already have read.',
    why: 'The source member that provided it lags behind the other members, or is partitioned from them. etcd-syncer requests another snapshot within a minute.',
    action:
      'No action is needed unless the error repeats. If it does, list other members of the source in --source-endpoints.',
    effect: 'retried',
    appliesTo: ['replica'],
  },
  STANDBY_SNAPSHOT_REJECTED: {
    what: 'A member of the standby received a snapshot, but did not install it.',
    why: "The member restarted before it had installed the snapshot, or raft's term changed during the transfer. etcd-syncer sends the snapshot again, with backoff.",
    action:
      'No action is needed unless the error repeats. If it does, search the log of that standby member for `MsgSnap`.',
    effect: 'retried',
    appliesTo: ['replica'],
  },
  STANDBY_UNCOMPARED: {
    what: 'The hashes of source and standby could not be compared three times in a row.',
    why: 'etcd-syncer gets no response from /members/hashkv on a peer URL of the source or the standby. These comparisons are the only way that a diverged standby is detected.',
    action:
      "Test the peer URL in the message from etcd-syncer's host with `curl -v`, and fix what blocks it. For a single-member source, give a reachable URL with --source-peers.",
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_SPACE: {
    what: "A member of the standby has a lower quota than the source's members, or has exceeded its quota.",
    why: 'Its --quota-backend-bytes is too low. Replication continues, but a standby that is over its quota rejects writes after promotion.',
    action:
      "Restart that standby member with the same --quota-backend-bytes as the source. etcd's default is 2 GiB.",
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_CHANGE_REFUSED: {
    what: 'etcd-syncer refused a membership change at the standby.',
    why: 'The virtual members (those that etcd-syncer impersonates) must remain the majority, so that no other leader can be elected. The message gives the reason for the refusal.',
    action:
      'To replace a member, remove the old one before adding the new one ("Replace a member" in docs/replica-mode.md). Other membership changes must wait until replication has ended with a failover or switchover.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_NOT_DIALED: {
    what: "No real member of the standby has connected to etcd-syncer's virtual members (the members that it impersonates).",
    why: "The real members connect to the virtual members' URLs in --initial-cluster. Those URLs do not reach --standby-listen-peer-urls, a firewall blocks them, the certificate is rejected, or another etcd-syncer is listening there.",
    action:
      "Search the logs of the standby's members for the reason why their connections fail. Make sure that the virtual members' URLs in --initial-cluster reach etcd-syncer's host, on the ports in --standby-listen-peer-urls.",
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_LED: {
    what: 'The members of the standby follow another leader.',
    why: 'A second etcd-syncer is leading the standby, or was until a moment ago. This one changes nothing while the other is running, and becomes the leader once it is gone.',
    action:
      'Look for a second etcd-syncer with the same --standby-peers, and stop one of the two processes.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_BEGINS_ANEW: {
    what: 'Every member of the standby is being reseeded from a new snapshot.',
    why: "The standby's members hold entries that etcd-syncer's data directory has no record of: the directory is an old copy, or another etcd-syncer has led the standby. etcd-syncer cannot match those entries to the source's log. The members lack the source's recent writes until the snapshot is installed.",
    action:
      'If a second etcd-syncer uses this standby, stop it. Wait until `etcd-syncer status` shows `replicating` before you rely on the standby. To avoid a repeat, keep using one --data-dir, and do not restore it from a backup.',
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_REMOVED: {
    what: "etcd-syncer's virtual members (the members that it impersonates) were removed from the standby.",
    why: 'The standby was promoted, or `etcd --force-new-cluster` or `etcdctl member remove` was run there.',
    action:
      'Stop etcd-syncer. To replicate the source again, set up a new standby ("Set up the standby" in docs/replica-mode.md).',
    effect: 'stops',
    appliesTo: ['replica'],
  },
  STANDBY_DIVERGED: {
    what: 'A member of the standby has diverged from the source, and replication has stopped.',
    why: 'Their hashes of all keys differ at the same revision. Either side may have a corrupt database, an etcd 3.5 member may have restarted while an alarm was raised, or etcd-syncer has a bug.',
    action:
      "First check that the source's members agree with each other: `etcdctl endpoint hashkv --cluster`. If they differ, repair the source first. The next step overwrites every member of the standby with the source's data: delete the file that the message names, and restart etcd-syncer. Please report the incident.",
    effect: 'stops',
    appliesTo: ['replica'],
  },
  STANDBY_SOURCE_DIVIDED: {
    what: "The source's members hold different data. The standby matches one of them.",
    why: "Up to etcd 3.6, members can disagree on the outcome of a transaction that contains a rejected read. A member's database may also be corrupt.",
    action:
      "Compare the source's members with `etcdctl endpoint hashkv --cluster`, decide which is correct, and replace the others one at a time.",
    effect: 'reported',
    appliesTo: ['replica'],
  },
  STANDBY_ENTRY: {
    what: "The source's log has an entry that no known release of etcd can apply.",
    why: "The source runs a newer etcd than this version of etcd-syncer knows, or its log is corrupt. The entry is not forwarded, because it would crash the standby's members at every start.",
    action: 'Upgrade etcd-syncer.',
    effect: 'stops',
    appliesTo: ['replica'],
  },
} as const satisfies ErrorSection;
