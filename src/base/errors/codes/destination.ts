import { APPLIES } from '../../model/configuration.ts';
import type { ErrorSection } from './description.ts';

/** Errors from the destination, and from writing to it. */
export const DESTINATION_ERRORS = {
  CHECK_DIFFERENT: {
    what: 'The destination differs from the source.',
    why: 'Another client writes to the destination, a lease expired there and its keys are not restored yet, or changes to users and roles are held (AUTH_HELD). Lag is not the cause: the two sides were read at matching revisions.',
    action:
      'Run `etcd-syncer check` to list the differences, find the client that wrote them, then run it again with --repair. If no other client wrote there, report a bug with the list and the versions of all members.',
    effect: 'reported',
    appliesTo: APPLIES.etcdMirror,
  },
  DEST_UNREACHABLE: {
    what: 'The destination does not respond.',
    why: 'It is down or has no leader, or there is a network or TLS problem.',
    action:
      'Check that the destination is running, and that this host can reach --dest-endpoints. Replication resumes automatically. Until then entries wait in the local log, and the source is not slowed down.',
    actionIn: {
      zookeeper:
        'Check that the destination is running, and that this host can reach --dest-endpoints. Replication resumes automatically.',
      replica:
        'Check that the members of the standby are running, and that this host can reach their client URLs.',
    },
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  DEST_UNAUTHORISED: {
    what: "The destination rejected etcd-syncer's credentials.",
    why: 'The user name or password is wrong, or the client certificate is not accepted.',
    action: 'Correct --dest-user and its password.',
    actionIn: {
      replica:
        'Correct --source-user and its password: the standby has the same users as the source. If --dest-endpoints is set, correct --dest-user instead.',
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  DEST_PERMISSION: {
    what: "etcd-syncer's user at the destination lacks a permission that replication needs.",
    why: 'The user must be able to write every replicated key and the checkpoint. Replicating users, roles and compactions requires the root role.',
    action: 'Grant --dest-user the root role at the destination.',
    actionIn: {
      replica:
        'Grant the user the root role at the source. The change is replicated to the standby.',
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  DEST_NOT_COMPACTED: {
    what: 'A compaction of the source could not be repeated at the destination.',
    why: 'The destination was unreachable, or denied the request: since etcd 3.4.42, 3.5.28, 3.6.9 and 3.7, only the root role may compact. The next compaction makes up for this one. If none succeeds, the database grows until it reaches its quota.',
    action:
      'If permission was denied, grant --dest-user the root role at the destination. Otherwise no action is needed.',
    effect: 'reported',
    appliesTo: ['raft'],
  },
  DEST_NOSPACE: {
    what: 'The destination is out of space.',
    why: 'Its NOSPACE alarm is raised: the database reached --quota-backend-bytes.',
    action:
      'Raise --quota-backend-bytes at the destination, then run `etcdctl alarm disarm`. Replication resumes automatically. Compacting and defragmenting helps only if it frees enough space for all pending writes, including keys that the source has deleted since. Otherwise the alarm returns immediately.',
    effect: 'retried',
    appliesTo: APPLIES.mirror,
  },
  DEST_CORRUPT: {
    what: 'The destination rejects writes because its members hold different data.',
    why: "Its CORRUPT alarm is raised: one member's database differs from another's.",
    action:
      'Find the member that differs with `etcdctl endpoint hashkv --cluster`, remove it and add it again, then run `etcdctl alarm disarm`. Replication resumes automatically. Run `etcd-syncer check` afterwards.',
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  DEST_LIMITS: {
    what: "The destination's request limits are lower than those configured for etcd-syncer.",
    why: "The destination's --max-request-bytes or --max-txn-ops is lower than etcd-syncer's option of the same name, or a proxy or load balancer in front of it has a lower limit. The message says which.",
    action:
      "Lower the etcd-syncer option named in the message to the destination's value, or raise the limit at the destination.",
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_TOO_LARGE: {
    what: 'A single value is larger than the destination accepts.',
    why: "The destination's --max-request-bytes is lower than the source's, or a proxy or load balancer in front of it has a lower limit. Equal limits can also fall a few bytes short, because --dest-user and --dest-prefix add to each request.",
    action:
      "Set --max-request-bytes to 4 KiB above the source's, both at the destination and for etcd-syncer. If the message names a proxy or load balancer, raise its limit, or list the members directly in --dest-endpoints.",
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_NOT_EMPTY: {
    what: 'The destination already has keys under the replicated prefixes.',
    why: 'It is the wrong cluster, or it was used before, possibly by etcd-syncer with different prefixes.',
    action:
      'Check --dest-endpoints. If the source was restored or recreated, run `etcd-syncer resync`. If etcd-syncer filled the destination using different prefixes, pass those: `promote` needs the same options as `run`. Never empty a destination that you intend to promote. Otherwise empty it, or start with --on-nonempty=merge to keep the keys that the source does not have, or --on-nonempty=prune to delete them. Keys written under earlier prefixes that the new ones do not cover are left in place: delete them manually.',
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
    what: 'The checkpoint at the destination belongs to a different history of the source.',
    why: "The source was restored from a backup or recreated: the checkpoint's entry has a different term in the source's log, or the checkpoint was written for another cluster.",
    action:
      'If the source is up, run `etcd-syncer resync --force` with the same options as `run`. The destination is then compared with the current source and updated to match. If the source is down, change nothing, because the destination may be the only copy: fail over manually, as docs/failover.md describes.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_CHECKPOINT_OLDER: {
    what: 'The checkpoint at the destination is older than the last write that the destination confirmed.',
    why: 'The destination was restored from a backup.',
    action:
      'If the source is up, run `etcd-syncer resync --force` with the same options as `run`. The destination is then compared with the current source and updated to match; you do not need to empty it. If the source is down, change nothing, because the destination may be the only copy: fail over manually, as docs/failover.md describes.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_CHECKPOINT_LOST: {
    what: 'The destination has no checkpoint, although it confirmed entries earlier.',
    why: 'The destination was emptied or replaced, or the checkpoint key was deleted.',
    action:
      'Check --dest-endpoints. To fill a new destination, run `etcd-syncer resync --force` with the same options as `run`.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_CHECKPOINT_FORMAT: {
    what: 'The checkpoint at the destination cannot be read.',
    why: 'It was written by a newer version of etcd-syncer, or edited manually.',
    action:
      'Use the version that wrote it. If the checkpoint was overwritten for a manual failover (docs/failover.md), replication is blocked on purpose: stop this etcd-syncer.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_FENCED: {
    what: 'Another etcd-syncer has claimed the checkpoint.',
    why: 'A second process replicates the same source to this destination. This one has written nothing since. With --ha, another instance has become active and this one becomes passive.',
    action:
      'Run only one process, or start all of them with --ha. If they are meant to replicate different keys, give each its own --checkpoint-prefix.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_PROMOTED: {
    what: 'The destination has been promoted, so replication to it has ended.',
    why: 'After `etcd-syncer promote`, clients write to the destination, and replication would overwrite their data. The promotion record may also be left over from an earlier promotion, if clients have since moved back to the source. With --after-promote the process stays up instead of exiting, but replicates nothing.',
    action:
      'Stop this etcd-syncer. To finish an interrupted promotion, run `promote` again, or `run --after-promote`. To replicate to this cluster again, delete the promotion record: see "Failback" in docs/failover.md.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_ENTRY_SPLIT: {
    what: 'One source transaction was too large for one destination transaction.',
    why: 'The destination has lower limits than the source. The transaction was written in parts, so readers may have seen it partly applied.',
    action:
      'Raise --max-request-bytes and --max-txn-ops, both at the destination and for etcd-syncer.',
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  DEST_LEASE_LOST: {
    what: 'A lease disappeared from the destination, and was restored with its keys.',
    why: "etcd-syncer was down or disconnected for longer than the lease's TTL at the destination, or another client revoked the lease.",
    action:
      'Raise --lease-ttl-floor above the longest outage that you expect. The new value applies only to leases granted afterwards.',
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  DEST_LEASES_END: {
    what: 'The destination does not renew leases. They expire there with their keys, although they are still alive at the source.',
    why: '`etcd grpc-proxy` forwards keepalives without credentials. With auth enabled, members reject those since etcd 3.4.42, 3.5.28, 3.6.9 and 3.7.0, so no client can keep a lease alive through the proxy.',
    action:
      'List the members directly in --dest-endpoints, instead of the proxy or in addition to it. Until then, each lease is restored with its keys shortly after it expires (DEST_LEASE_LOST). A higher --lease-ttl-floor makes that less frequent.',
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  DEST_REFUSED: {
    what: 'The destination rejected a request.',
    why: 'It returned an error for which etcd-syncer has no more specific code. The message quotes that error.',
    action: 'Fix the cause that the message names, then try again.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  AUTH_HELD: {
    what: 'A change to users, roles or the auth setting was not applied at the destination.',
    why: 'The change could lock etcd-syncer out of the destination, or cannot be copied; the message says which. For --dest-user and --dest-keep-users this is expected, and is logged as a warning: the destination keeps its own version of those users.',
    action:
      'For a user that the destination keeps, acknowledge the change with `etcd-syncer auth settle USER`. Otherwise make the change at the destination manually and run `etcd-syncer auth settle`, or run with --auth=skip. If `auth enable` is held, give etcd-syncer a --dest-user with the root role and a password, and restart it: held changes are retried at every start.',
    effect: 'reported',
    appliesTo: APPLIES.etcdMirror,
  },
  AUTH_PASSWORD_UNKNOWN: {
    what: "A user's password could not be replicated, so the user cannot log in at the destination.",
    why: 'The destination runs etcd 3.4, which cannot accept a password hash. Less often, a 3.4 source logged the password in plain text and etcd-syncer could not hash it, for example because it is not valid UTF-8. The user has a random password until you set one.',
    action:
      'Set the password at the destination with `etcdctl user passwd`, then run `etcd-syncer auth settle USER`.',
    effect: 'reported',
    appliesTo: APPLIES.etcdMirror,
  },
  DEST_SHARED: {
    what: 'Other etcd-syncer processes also write to the destination.',
    why: 'Several sources are replicated to one destination.',
    action:
      'No action is needed if each has its own --dest-prefix and meets the other conditions under "Several pairs" in docs/maintenance.md.',
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  DEST_REVISION_LOW: {
    what: "The destination's revision is below the source's, or the source will soon overtake it.",
    why: 'Each cluster counts its own revisions, and a new cluster starts at 1. This is harmless until a promotion. After one, the revisions that clients remember from the source refer to different writes: Kubernetes caches go stale without an error, other watches miss events, and a `mod_revision` compare lets an old object overwrite a newer one. Clients that do not remember revisions, such as Dubbo and Patroni, are not affected.',
    action:
      'No action is needed if no client remembers revisions. Otherwise raise the revision before the promotion. `etcd-syncer lift` prints the commands, which take seconds and need no new copy of the source ("Raise the revision of a standby" in docs/maintenance.md). If the destination is still empty, recreate it with a high revision instead ("A new standby" on the same page). `promote` raises the revision itself if that is quick, and otherwise tells you what to do.',
    effect: 'reported',
    appliesTo: APPLIES.etcdMirror,
  },
  LIMITS_DIFFER: {
    what: 'The source accepts larger requests than the destination.',
    why: "The destination's --max-request-bytes is lower than the source's. A value whose size falls between the two would stop replication (DEST_TOO_LARGE).",
    action:
      "Set --max-request-bytes to 4 KiB above the source's, both at the destination and for etcd-syncer.",
    effect: 'reported',
    appliesTo: APPLIES.etcdMirror,
  },
} as const satisfies ErrorSection;
