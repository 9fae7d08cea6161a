import { APPLIES } from '../../model/configuration.ts';
import type { ErrorSection } from './description.ts';

/**
 * Errors from the destination, which the texts also call "the standby", and from writing to it. The
 * "checkpoint" is the key there that records the last source entry written. A source gets a
 * different "history" when it is restored from a backup or rebuilt.
 */
export const DESTINATION_ERRORS = {
  CHECK_DIFFERENT: {
    what: 'The destination differs from the source.',
    why: 'Another client writes to the destination, a lease expired there and its keys are not restored yet, or changes to users and roles were not applied there (AUTH_HELD). Lag is not the cause: the two sides were read at matching revisions.',
    action:
      'List the differences with `etcd-syncer check`. If users or roles differ, see `etcd-syncer auth held`. If another client writes to the destination, stop it. A repair can delete keys that only the destination has, so read the plan from `etcd-syncer check --repair`, then add --yes to apply it. If none of the causes applies, report a bug with the list and the versions of all members.',
    effect: 'reported',
    appliesTo: APPLIES.etcdMirror,
  },
  DEST_UNREACHABLE: {
    what: 'The destination does not respond.',
    why: "It is down or has no leader, or there is a network or TLS problem. Replication resumes automatically once it responds. With an etcd source, entries wait in etcd-syncer's log until then, and the source is not slowed down.",
    action:
      "Check that the destination is running. From etcd-syncer's host, run `etcdctl endpoint health` against the URLs in --dest-endpoints.",
    actionIn: {
      replica:
        "Check that the members of the standby are running, and that etcd-syncer's host can reach their client URLs.",
    },
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  DEST_UNAUTHORISED: {
    what: "The destination rejected etcd-syncer's credentials.",
    why: 'The user name or password is wrong, or the client certificate is not accepted.',
    action:
      'Correct --dest-user and its password. If etcd-syncer uses a client certificate, check that the destination trusts its CA.',
    actionIn: {
      replica:
        'Correct --source-user and its password: the standby has the same users as the source. If --dest-endpoints is set, correct --dest-user instead.',
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  DEST_PERMISSION: {
    what: "etcd-syncer's user at the destination lacks a permission that replication needs.",
    why: 'The user must be able to write every replicated key, and the checkpoint key in which etcd-syncer records its progress. Replicating users, roles and compactions requires the root role.',
    action:
      'Grant --dest-user the root role at the destination: `etcdctl user grant-role USER root`.',
    actionIn: {
      replica:
        'Grant the user the root role at the source, from where it is replicated to the standby: `etcdctl user grant-role USER root`.',
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  DEST_NOT_COMPACTED: {
    what: 'A compaction of the source could not be repeated at the destination.',
    why: "The destination was unreachable, or denied the request: since etcd 3.4.42, 3.5.28, 3.6.9 and 3.7, only the root role may compact. The next compaction makes up for this one. If none succeeds, the destination's database grows until it reaches its quota.",
    action:
      'If permission was denied, grant --dest-user the root role at the destination: `etcdctl user grant-role USER root`. Otherwise no action is needed.',
    effect: 'reported',
    appliesTo: ['raft'],
  },
  DEST_NOSPACE: {
    what: 'The destination is out of space.',
    why: 'Its NOSPACE alarm is raised: the database reached --quota-backend-bytes. Replication resumes automatically once the alarm is cleared. Compacting and defragmenting helps only if it frees enough space for all pending writes, including keys that the source has deleted since. Otherwise the alarm returns immediately.',
    action:
      "Raise --quota-backend-bytes on the destination's members, then run `etcdctl alarm disarm` there.",
    effect: 'retried',
    appliesTo: APPLIES.mirror,
  },
  DEST_CORRUPT: {
    what: 'The destination rejects writes because its members hold different data.',
    why: "Its CORRUPT alarm is raised: one member's database differs from another's. Replication resumes automatically once the alarm is cleared.",
    action:
      'At the destination, find the member that differs with `etcdctl endpoint hashkv --cluster`. Remove it, and add it again with an empty data directory. Run `etcdctl alarm disarm` there, then `etcd-syncer check`.',
    effect: 'retried',
    appliesTo: APPLIES.always,
  },
  DEST_LIMITS: {
    what: "The destination's request limits are lower than those configured for etcd-syncer.",
    why: "The destination's --max-request-bytes or --max-txn-ops is lower than etcd-syncer's option of the same name, or a proxy or load balancer in front of it has a lower limit. The message says which.",
    action:
      "If the message names an etcd-syncer option, lower it to the destination's value, or raise the limit at the destination. If it names a proxy or load balancer, raise the limit there.",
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
    why: 'It is the wrong cluster, or it was used before, possibly by etcd-syncer with different prefixes. If you change the prefixes, keys that the new ones do not cover stay at the destination until you delete them.',
    action:
      'Never empty a destination that you intend to promote. Check --dest-endpoints. If the source was restored or recreated, run `etcd-syncer resync`, which overwrites what differs at the destination. If etcd-syncer filled the destination using different prefixes, pass those: `promote` needs the same options as `run`. Otherwise empty it, or start with --on-nonempty=merge to keep the keys that the source does not have, or --on-nonempty=prune to delete them.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_PATHS_MISJOINED: {
    what: 'The destination holds ZooKeeper nodes under wrong names, written by an earlier release of etcd-syncer.',
    why: 'Only one of --prefix and --dest-prefix ends in a slash, and that release concatenated them as text: `/dubbo/Foo` became `/newFoo` or `/new//Foo` instead of `/new/Foo`. Continuing would leave both forms side by side. Until replication runs again, leases at the destination are not renewed, so the keys of ephemeral nodes expire after about --lease-ttl-floor (10 minutes by default).',
    action:
      "To promote the destination as it is, use the etcd-syncer release that wrote it. Otherwise list its keys with `etcdctl get --prefix --keys-only DEST_PREFIX`. Other applications' keys may be among them, so delete only those that match a ZooKeeper path with a missing or doubled slash. Delete the checkpoint key (etcd-syncer's progress record) that the message names. Then start etcd-syncer with an empty --data-dir.",
    effect: 'stops',
    appliesTo: ['zookeeper'],
  },
  DEST_CHECKPOINT_FOREIGN: {
    what: "The checkpoint (etcd-syncer's progress record at the destination) belongs to a different history of the source.",
    why: "The source was restored from a backup or recreated: the checkpoint's entry has a different term in the source's log, or the checkpoint was written for another cluster.",
    action:
      'If the source is down, change nothing, because the destination may be the only copy: see "Manual promotion" in docs/failover.md. If the source is up and its data should overwrite the destination\'s, run `etcd-syncer resync --force` with the same options as `run`.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_CHECKPOINT_OLDER: {
    what: "The checkpoint (etcd-syncer's progress record at the destination) is older than the last write that the destination confirmed.",
    why: 'The destination was restored from a backup.',
    action:
      'If the source is down, change nothing, because the destination may be the only copy: see "Manual promotion" in docs/failover.md. If the source is up and its data should overwrite the destination\'s, run `etcd-syncer resync --force` with the same options as `run`. You do not need to empty the destination.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_CHECKPOINT_LOST: {
    what: 'The destination has no checkpoint (the key in which etcd-syncer records its progress), although it confirmed entries earlier.',
    why: 'The destination was emptied or replaced, or the checkpoint key was deleted.',
    action:
      "If --dest-endpoints names the wrong cluster, correct it. Otherwise, to overwrite the destination with the source's data, run `etcd-syncer resync --force` with the same options as `run`. If the destination still has keys, add --on-nonempty=prune to delete those that the source does not have, or --on-nonempty=merge to keep them.",
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_CHECKPOINT_FORMAT: {
    what: "The checkpoint (etcd-syncer's progress record at the destination) cannot be read.",
    why: 'It was written by a newer version of etcd-syncer, or edited manually. A manual promotion overwrites it on purpose, to block replication.',
    action:
      'If the destination was promoted manually ("Manual promotion" in docs/failover.md), stop this etcd-syncer and leave the key in place. Otherwise use the version of etcd-syncer that wrote it.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_FENCED: {
    what: 'Another etcd-syncer has claimed the checkpoint, the key at the destination that records replication progress.',
    why: 'A second process replicates the same source to this destination. The process that reports this error has written nothing since. With --ha, it does not exit: another instance has become active, and this one waits as a passive instance.',
    action:
      'If all processes run with --ha, no action is needed. Otherwise run only one process, or start all of them with --ha. If they are meant to replicate different keys, give each its own --checkpoint-prefix.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_PROMOTED: {
    what: 'The destination has been promoted, so replication to it has ended.',
    why: 'After `etcd-syncer promote`, clients write to the destination, and replication would overwrite their data. The promotion record, a key at the destination, may also be left over from an earlier promotion, if clients have since moved back to the source. With --after-promote the process stays up instead of exiting, but replicates nothing.',
    action:
      'Stop this etcd-syncer. To finish an interrupted promotion, run `promote` again, or `run --after-promote`. Replicating to this cluster again overwrites what clients wrote there. If you want that, delete the promotion record: see "Failback" in docs/failover.md.',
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
    why: "etcd-syncer was down or disconnected for longer than the lease's TTL at the destination, or another client revoked the lease. A higher --lease-ttl-floor applies only to leases granted afterwards.",
    action:
      'After an outage, raise --lease-ttl-floor above the longest outage that you expect. If there was none, find and stop the client that revokes leases at the destination.',
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  DEST_LEASES_END: {
    what: 'The destination does not renew leases. They expire there with their keys, although they are still alive at the source.',
    why: '`etcd grpc-proxy` forwards keepalives without credentials. With auth enabled, members reject those since etcd 3.4.42, 3.5.28, 3.6.9 and 3.7.0, so no client can keep a lease alive through the proxy. etcd-syncer restores each lease with its keys shortly after it expires (DEST_LEASE_LOST).',
    action:
      "List the destination's members directly in --dest-endpoints, instead of the proxy or in addition to it. If you cannot, raise --lease-ttl-floor so that leases expire less often.",
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  DEST_REFUSED: {
    what: 'The destination rejected a request.',
    why: 'It returned an error for which etcd-syncer has no more specific code. The message quotes that error.',
    action:
      "Fix the cause that the message names, then try again. If it is unclear, search the logs of the destination's members for the quoted error.",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  AUTH_HELD: {
    what: 'A change to users, roles or the auth setting was not applied at the destination.',
    why: 'The change could lock etcd-syncer out of the destination, or cannot be copied; the message says which. For --dest-user and --dest-keep-users this is expected, and is logged as a warning: the destination keeps its own version of those users. etcd-syncer records the change as held, and retries it at every start.',
    action:
      'List the changes with `etcd-syncer auth held`. For a user that the destination keeps, acknowledge the change with `etcd-syncer auth settle USER`. If `auth enable` is held, give etcd-syncer a --dest-user with the root role and a password, and restart it. Otherwise make the change at the destination manually, and run `etcd-syncer auth settle` with the listed subject. To stop replicating users and roles, run with --auth=skip.',
    effect: 'reported',
    appliesTo: APPLIES.etcdMirror,
  },
  AUTH_PASSWORD_UNKNOWN: {
    what: "A user's password could not be replicated, so the user cannot log in at the destination.",
    why: 'The destination runs etcd 3.4, which cannot accept a password hash. Less often, a 3.4 source put the password in its raft log in plain text, and etcd-syncer could not hash it, for example because it is not valid UTF-8. The user has a random password until you set one.',
    action:
      'Set the password at the destination with `etcdctl user passwd USER`, then run `etcd-syncer auth settle USER`.',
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
    why: 'Each cluster counts its own revisions, and a new cluster starts at 1. This is harmless until a promotion. After one, the revisions that clients remember from the source refer to different writes: Kubernetes caches go stale without an error, other watches miss events, and a `mod_revision` compare lets an old object overwrite a newer one. Clients that do not remember revisions, such as Dubbo and Patroni, are not affected. `promote` raises the revision itself if that is quick, and otherwise tells you what to do.',
    action:
      'No action is needed if no client remembers revisions. Otherwise raise the revision before the promotion, which means briefly stopping etcd-syncer and the destination. `etcd-syncer lift` prints the commands ("Raise the revision of a standby" in docs/maintenance.md). If the destination is still empty, recreate it with a high revision instead ("Seed a new standby" in docs/install.md).',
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
