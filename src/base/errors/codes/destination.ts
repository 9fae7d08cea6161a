import { APPLIES } from '../../model/configuration.ts';
import type { ErrorsOfSubject } from './description.ts';

/** Errors of the destination, and of our work there. */
export const DESTINATION_ERRORS = {
  CHECK_DIFFERENT: {
    what: 'The destination is not as the source.',
    why: 'Somebody else writes to the destination, it lost a lease with its keys and has them not back yet, or changes of users and roles are held (AUTH_HELD). Lag is not the cause: both sides were read where they belong together.',
    action:
      'Run `etcd-syncer check` for the list, find who wrote there, and run it with --repair. If nobody did, report it with the list and the versions of all members.',
    effect: 'reported',
    appliesTo: APPLIES.etcdMirror,
  },
  DEST_UNREACHABLE: {
    what: 'The destination does not answer.',
    why: 'It is down, has no leader, or the network or TLS is wrong.',
    action:
      'Does it run, and does this host reach --dest-endpoints? Replication goes on by itself: entries wait in the local log meanwhile, and the source is not slowed.',
    actionIn: {
      zookeeper:
        'Check that the destination is running, and that this host reaches --dest-endpoints. Replication continues by itself.',
      replica:
        'Check that the members of the standby are running, and that this host reaches their client URLs.',
    },
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  DEST_UNAUTHORISED: {
    what: 'The destination refuses our user or password.',
    why: 'Authentication failed, or the client certificate is not accepted.',
    action: 'Correct --dest-user and its password.',
    actionIn: {
      replica:
        'Correct --source-user and its password: the standby has the users of the source. With --dest-endpoints, correct --dest-user.',
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  DEST_PERMISSION: {
    what: 'Our user at the destination may not do what replication needs.',
    why: 'It needs to write all keys that are replicated, and the checkpoint. Users, roles and compactions need the role root.',
    action: 'Grant our user the root role at the destination.',
    actionIn: {
      replica:
        'Grant the user the root role at the source, from where it is replicated to the standby.',
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  DEST_NOT_COMPACTED: {
    what: 'The destination could not be compacted when the source was.',
    why: 'From 3.4.42, 3.5.28, 3.6.9 and 3.7 on only the role root may do it; or the destination was away. The next compaction covers this one; if none succeeds, its database grows to the quota.',
    action: 'When permission is denied, grant our user the role root at the destination.',
    effect: 'reported',
    appliesTo: ['raft'],
  },
  DEST_NOSPACE: {
    what: 'The destination is out of space.',
    why: 'Its NOSPACE alarm is raised: the database reached --quota-backend-bytes.',
    action:
      'Raise --quota-backend-bytes at the destination, then `etcdctl alarm disarm`: replication goes on by itself. To compact and to defragment it is not enough while the writes that wait need more room than that frees, even if the source has deleted those keys since: the alarm is back at once.',
    effect: 'retried',
    appliesTo: APPLIES.mirror,
  },
  DEST_CORRUPT: {
    what: 'The destination refuses writes because its members hold different data.',
    why: 'Its CORRUPT alarm is raised: a member found that its database differs from that of another.',
    action:
      'Find the member that differs (`etcdctl endpoint hashkv --cluster`), remove it and add it anew; then `etcdctl alarm disarm`. Replication goes on by itself; run `check` afterwards.',
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  DEST_LIMITS: {
    what: 'The destination accepts less in one request than configured.',
    why: 'Its --max-request-bytes or --max-txn-ops, or what a proxy or balancer in front of it lets through, is lower than ours; the message says which.',
    action: 'Lower the flag in the message to what the destination has, or raise it there.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_TOO_LARGE: {
    what: 'A single value is larger than the destination accepts.',
    why: "Its --max-request-bytes is lower than the source's. Or both are the same and a few bytes are missing, since a request also names --dest-user, and the key its --dest-prefix. Or a proxy or balancer in front of it lets less through.",
    action:
      'Raise --max-request-bytes at the destination to 4 KiB above that of the source, and here likewise. Where the message names a proxy or a balancer, raise the limit there, or name the members themselves in --dest-endpoints.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_NOT_EMPTY: {
    what: 'The destination already holds keys under our prefixes.',
    why: 'It was used before, perhaps by us with other prefixes, or is the wrong cluster.',
    action:
      'If the source is another cluster than before, since it was restored or set up anew, run `etcd-syncer resync`. If we filled it with other prefixes, give those: `promote` needs the options of `run`, and what you want to promote must not be emptied. Else empty it, or start with --on-nonempty=merge (keep foreign keys) or prune (delete them). After such a start, keys written with the earlier prefixes that the new ones leave out stay as they are: delete them by hand.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_PATHS_MISJOINED: {
    what: 'The destination holds ZooKeeper nodes under wrong names, written by an earlier release.',
    why: 'Only one of --prefix and --dest-prefix ends in a slash, and that release concatenated them as text: `/dubbo/Foo` became `/newFoo` or `/new//Foo` instead of `/new/Foo`. Continuing would leave both forms side by side.',
    action:
      "Delete the wrongly named keys and the checkpoint key that the message names, then start with an empty data directory. The keys all start with --dest-prefix, but other applications' keys may too: list them first with `etcdctl get --prefix --keys-only`. Leases are not renewed meanwhile. To promote the destination as it is, use the earlier release.",
    effect: 'stops',
    appliesTo: ['zookeeper'],
  },
  DEST_CHECKPOINT_FOREIGN: {
    what: 'The checkpoint at the destination belongs to another history of this source.',
    why: 'The entry it names has another term in the log, or the source is another cluster than the one that was replicated there: it was restored from a backup, or set up anew.',
    action:
      'While the source lives: run `etcd-syncer resync --force` with the options of `run`, which has the destination compared with the source as it is now. When the source is dead, change nothing, for this may be the only copy: use the destination by hand, as docs/cut-over.md has it.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_CHECKPOINT_OLDER: {
    what: 'The checkpoint at the destination is older than what it had confirmed to us.',
    why: 'The destination was restored from a backup.',
    action:
      'While the source lives: run `etcd-syncer resync --force` with the options of `run`, which has the destination compared with the source as it is now; nothing has to be emptied. When the source is dead, change nothing, for this may be the only copy: use the destination by hand, as docs/cut-over.md has it.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_CHECKPOINT_LOST: {
    what: 'The destination has no checkpoint, though it confirmed entries to us.',
    why: 'It was emptied or replaced, or the checkpoint key was deleted.',
    action:
      'Check --dest-endpoints. To fill a new destination, run `etcd-syncer resync --force` with the options of `run`.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_CHECKPOINT_FORMAT: {
    what: 'The checkpoint at the destination cannot be read.',
    why: 'It was changed by hand, or written by a later version.',
    action:
      'Use the version that wrote it. When the destination is used by hand, as docs/cut-over.md has it, the checkpoint was changed to keep us away: stop this etcd-syncer.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_FENCED: {
    what: 'Another writer has taken over the checkpoint.',
    why: 'A second etcd-syncer replicates this source into this destination. This one wrote nothing since. With --ha it is another replica that leads, and this one stands by.',
    action:
      'Leave one of them running, or start all of them with --ha. If each is to replicate keys of its own, give each a --checkpoint-prefix.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_PROMOTED: {
    what: 'The destination was promoted: replication into it has ended for good.',
    why: '`etcd-syncer promote` has cut over to it. Its clients write there now, and a replicator would overwrite what they wrote. Or the mark is left from an earlier cut-over, and the source is the primary again. With --after-promote the process waits instead of ending, and replicates nothing.',
    action:
      'Stop this etcd-syncer. What `promote` had not done yet is resumed by the same command, or by `run --after-promote`. To replicate there again, delete the mark as "The way back" in docs/cut-over.md has it.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_ENTRY_SPLIT: {
    what: 'One source transaction was too large for one destination transaction.',
    why: 'The destination has lower limits than the source. It was sent in parts; readers may see it half done.',
    action: 'Raise --max-request-bytes and --max-txn-ops at the destination and here.',
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  DEST_LEASE_LOST: {
    what: 'A lease was gone at the destination and was granted again with its keys.',
    why: 'etcd-syncer was away for longer than the lease lives there, or somebody revoked it.',
    action:
      'Raise --lease-ttl-floor when outages are longer than it. That holds for leases granted from then on.',
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  DEST_LEASES_END: {
    what: 'The destination does not renew leases: they end there, with their keys, though they live at the source.',
    why: '`etcd grpc-proxy` sends keepalives without a login, and with auth on members refuse those from 3.4.42, 3.5.28, 3.6.9 and 3.7.0 on. No client can keep a lease alive through it.',
    action:
      'Name the members themselves in --dest-endpoints, alone or beside the proxy. Until then each lease comes back with its keys a moment after it has ended (DEST_LEASE_LOST); a higher --lease-ttl-floor makes that rare.',
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  DEST_REFUSED: {
    what: 'The destination refused a request.',
    why: 'The message has its own words.',
    action: 'Act on them; the code of a known cause is used where there is one.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  AUTH_HELD: {
    what: 'A change of users, roles or auth was not carried to the destination.',
    why: 'It could lock etcd-syncer out of the destination, or cannot be copied; the message says which. This is expected, and logged as a warning, for --dest-user and --dest-keep-users: the destination keeps its own version of those users.',
    action:
      'For a user that is kept, acknowledge it with `etcd-syncer auth settle USER`. Otherwise make the change at the destination by hand, then `etcd-syncer auth settle`; or run with --auth=skip. For `auth enable`, which would lock us out, give etcd-syncer --dest-user with the role root and its password, and restart it: what was held is tried again at each start.',
    effect: 'reported',
    appliesTo: APPLIES.etcdMirror,
  },
  AUTH_PASSWORD_UNKNOWN: {
    what: 'A user exists at the destination without a usable password.',
    why: 'The source is a 3.4 cluster, or the destination cannot take a password hash.',
    action:
      'Set the password at the destination with `etcdctl user passwd`, then `etcd-syncer auth settle USER`.',
    effect: 'reported',
    appliesTo: APPLIES.etcdMirror,
  },
  DEST_SHARED: {
    what: 'Other etcd-syncers write to the destination, too.',
    why: 'Several sources are replicated to one destination.',
    action:
      'Nothing, if each has a --dest-prefix of its own and the rest of "Several pairs" in docs/procedures.md is seen to.',
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  DEST_REVISION_LOW: {
    what: 'The destination gives out revisions that the source has given out, or will before long.',
    why: 'Each cluster counts its own writes, and a new one begins with 1. Nothing is wrong before a cut-over. After it, whoever comes with a revision of the source takes it for one of the destination: caches of Kubernetes stay old without an error, other watches miss events, and a compare by `mod_revision` lets an old object overwrite a newer one. Clients that keep no revisions, as those of Dubbo and Patroni, notice nothing.',
    action:
      'Nothing, if no client keeps revisions. Else raise the revision before the cut-over: `etcd-syncer lift` prints the commands, which take seconds and no new seed ("Lift the revision of a standby" in docs/procedures.md). A destination that is still empty is best set up anew with a high revision ("Install" there). `promote` raises it where that is quick, and says what to do where it was not.',
    effect: 'reported',
    appliesTo: APPLIES.etcdMirror,
  },
  LIMITS_DIFFER: {
    what: 'The source takes larger requests than the destination.',
    why: "--max-request-bytes of the destination's members is lower than that of the source's: a value of the difference would stop replication (DEST_TOO_LARGE).",
    action:
      "Raise --max-request-bytes at the destination to 4 KiB above the source's, and ours with it.",
    effect: 'reported',
    appliesTo: APPLIES.etcdMirror,
  },
} as const satisfies ErrorsOfSubject;
