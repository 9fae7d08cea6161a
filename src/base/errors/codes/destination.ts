import { APPLIES } from '../../model/configuration.ts';
import { BACK_UP_DESTINATION, COMPARE_DATA } from './common-advice.ts';
import type { ErrorSection } from './description.ts';

/** Errors from the destination, and from writing to it. */
export const DESTINATION_ERRORS = {
  CHECK_DIFFERENT: {
    what: "The standby's data differs from the primary's, as a check or the watch for other writers has found.",
    why: 'Another client writes to the standby, a lease expired there and its keys are not restored yet, or a change to users or roles was not applied there. Lag is not the cause: the two sides were read at matching revisions.',
    action: `Leave etcd-syncer running, and list the differences with \`etcd-syncer check\`. If users or roles differ, run \`etcd-syncer auth held\` to see the changes that were not applied. If keys differ, stop any other client that writes to the standby, and read the plan from \`etcd-syncer check --repair\`. Then apply it with --yes, which first saves what it replaces. If you find no cause, report a bug with the list and the versions of all members.`,
    effect: 'reported',
    appliesTo: APPLIES.etcdMirror,
  },
  DEST_UNREACHABLE: {
    what: 'The standby does not respond.',
    why: 'The standby is down or has no leader, or there is a network or TLS problem. The primary is not slowed down meanwhile.',
    action:
      "From etcd-syncer's host, run `etcdctl --endpoints=DESTINATION endpoint health`, and repair the members or connections that fail. Leave etcd-syncer running: it resumes by itself when the standby responds.",
    actionIn: {
      replica:
        "From etcd-syncer's host, run `etcdctl --endpoints=DESTINATION endpoint status`, and repair the members or connections that fail. Leave etcd-syncer running.",
    },
    effect: 'retried',
    appliesTo: APPLIES.pair,
  },
  DEST_UNAUTHORISED: {
    what: "The standby rejected etcd-syncer's credentials.",
    why: 'The user name or password is wrong, or the client certificate is not accepted. A mirror does not replicate the password of --dest-user, so after a change at the primary, `init --renew` or `etcdctl user passwd` has to set it at the standby.',
    action:
      'Test --dest-user and its password at the standby with `etcdctl --user=USER get KEY`, and correct whichever is wrong. If etcd-syncer logs in with a client certificate (--dest-cert), make the standby trust its CA. Then restart etcd-syncer.',
    actionIn: {
      replica:
        'If --dest-endpoints is set, correct --dest-user and its password. If it is not set, correct --source-user and its password: the standby has the same users as the primary. Then repeat the command.',
    },
    effect: 'stops',
    appliesTo: APPLIES.pair,
  },
  DEST_PERMISSION: {
    what: "etcd-syncer's user at the standby lacks a permission that replication needs.",
    why: 'The user must be able to write every replicated key, and the checkpoint key in which etcd-syncer records its progress. Replicating users, roles and compactions requires the root role.',
    action:
      'At the standby, run `etcdctl user grant-role USER root` for the user in --dest-user. Then restart etcd-syncer, or repeat the command that failed.',
    actionIn: {
      replica:
        'At the primary, run `etcdctl user grant-role USER root` for the user that etcd-syncer logs in with; the grant is replicated to the standby. Then repeat the command that failed.',
    },
    effect: 'stops',
    appliesTo: APPLIES.pair,
  },
  DEST_NOT_COMPACTED: {
    what: 'etcd-syncer could not compact the standby, either after the primary was compacted or for --compact-standby.',
    why: "The standby was unreachable, or denied the request: since etcd 3.4.42, 3.5.28, 3.6.9 and 3.7, only the root role may compact. --compact-standby also leaves a shared cluster alone. If no compaction succeeds, the standby's database grows until it reaches its quota.",
    action:
      'If the message says that permission was denied, run `etcdctl user grant-role USER root` at the standby for the user in --dest-user. If the standby was unreachable, no action is needed: the next compaction makes up for this one. Neither case needs a restart. If the standby is shared, start its members with --auto-compaction-retention, and remove --compact-standby.',
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  DEST_NOSPACE: {
    what: 'The standby is out of space, and rejects replicated writes.',
    why: "Its database reached --quota-backend-bytes, which raised etcd's NOSPACE alarm.",
    action:
      "Restart the standby's members one at a time with a higher --quota-backend-bytes, then run `etcdctl --endpoints=DESTINATION alarm disarm`. Leave etcd-syncer running: it resumes by itself. Compacting and defragmenting alone may not be enough, because etcd-syncer replays its whole backlog in order, even keys that the primary later deleted. If the alarm returns, the quota is still too low.",
    effect: 'retried',
    appliesTo: APPLIES.mirror,
  },
  DEST_CORRUPT: {
    what: 'The standby rejects writes because its members hold different data.',
    why: "One member's database differs from another's, which raised etcd's CORRUPT alarm.",
    action:
      'At the standby, find the member that differs with `etcdctl --endpoints=DESTINATION endpoint hashkv --cluster`. Remove that member, move its etcd data directory aside as a backup, add it again with an empty one, and run `etcdctl --endpoints=DESTINATION alarm disarm`. Leave etcd-syncer running: it resumes by itself. Then verify the data with `etcd-syncer check`.',
    effect: 'retried',
    appliesTo: APPLIES.pair,
  },
  DEST_LIMITS: {
    what: "The standby's request limits are lower than those configured for etcd-syncer.",
    why: "The standby's --max-request-bytes or --max-txn-ops is lower than etcd-syncer's option of the same name, or a proxy or load balancer in front of it has a lower limit. The message says which.",
    action:
      "If the message names --max-request-bytes or --max-txn-ops, set etcd-syncer's option to the value that the standby's members run with, or raise theirs. If it names a proxy or load balancer, raise the request size limit there. Then restart etcd-syncer.",
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_TOO_LARGE: {
    what: 'A single value is larger than the standby accepts, so replication cannot get past it.',
    why: "The standby's --max-request-bytes is lower than the primary's, or a proxy or load balancer in front of it has a lower limit. Equal limits can also fall a few bytes short, because --dest-user and --dest-prefix add to each request.",
    action:
      "If the message names a proxy or load balancer, raise its request size limit, or list the members directly in --dest-endpoints; then restart etcd-syncer. If it names none: (1) Take the --max-request-bytes of the primary's members (1572864 by default), and add 4096. (2) Restart the standby's members one at a time with --max-request-bytes set to that sum. (3) Restart etcd-syncer with its own --max-request-bytes set to the same sum.",
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_NOT_EMPTY: {
    what: 'The standby already has keys under the replicated prefixes, so etcd-syncer refuses to write there.',
    why: '--dest-endpoints names the wrong cluster, the cluster was used before, or etcd-syncer filled it with a different --prefix, --exclude-prefix or --dest-prefix.',
    action: `Check that --dest-endpoints names the right cluster. If you are failing over, delete nothing, and give \`promote\` the same options as \`run\`. If the prefixes changed by mistake, change them back. To replicate into this cluster as it is, restart with --on-nonempty=merge (keeps keys that the primary lacks) or --on-nonempty=prune (deletes them). Both save what they replace. Keys outside the new prefixes stay until you delete them. If the primary was restored or recreated, the standby may have newer data. To keep the standby's data, fence the primary and run \`etcd-syncer promote --accept-loss --standby-only\`. To follow the primary, run \`etcd-syncer resync\`.`,
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_PATHS_MISJOINED: {
    what: 'The standby holds ZooKeeper nodes under wrong names, written by an earlier release of etcd-syncer.',
    why: 'Only one of --prefix and --dest-prefix ends in a slash, and the release that ran before your upgrade joined them as text: `/dubbo/Foo` became `/newFoo` or `/new//Foo` instead of `/new/Foo`. While replication is stopped, the keys of ephemeral nodes expire at the standby after about --lease-ttl-floor (10 minutes by default).',
    action: `If you must fail over now, promote with the etcd-syncer release that ran before the upgrade. To resume replication, ${BACK_UP_DESTINATION}, then: (1) List the standby's keys with \`etcdctl get --prefix --keys-only DEST_PREFIX\`, using the value of --dest-prefix. (2) Delete those that match a ZooKeeper path with a missing or doubled slash; the others may belong to other applications. (3) Delete the checkpoint key (etcd-syncer's progress record) that the message names. (4) Start etcd-syncer with an empty --data-dir.`,
    effect: 'stops',
    appliesTo: ['zookeeper'],
  },
  DEST_CHECKPOINT_FOREIGN: {
    what: "The checkpoint (etcd-syncer's progress record at the standby) does not match the primary's log or cluster ID.",
    why: 'The primary was restored from a backup or recreated, so the standby may hold writes that the primary no longer has.',
    action: `If the message names --source, restart with the value that the standby was written with. If it names a command, use that one to follow the primary. Otherwise, ${COMPARE_DATA}, because the standby may be the only copy. To keep the standby's data, fence the primary and run \`etcd-syncer promote --accept-loss --standby-only\`. If that refuses, see \`etcd-syncer explain PROMOTE_INCONSISTENT\`. To follow the primary, run \`etcd-syncer resync --force\`, which saves what it replaces at the standby, and then start etcd-syncer.`,
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_CHECKPOINT_OLDER: {
    what: "The checkpoint (etcd-syncer's progress record at the standby) is older than the last write that the standby confirmed.",
    why: 'The standby was restored from a backup, and has lost writes that were already replicated. If the message names a member, only that member has lost them.',
    action: `If the message names a member, stop that member, start etcd-syncer, and replace the member with \`etcdctl member remove\` and \`member add\`. Otherwise check whether the primary is up. If it is down, delete nothing, because the standby may be the only copy; to fail over, run \`etcd-syncer promote --accept-loss --standby-only\`. If the primary is up, it has the writes that the standby lost. In case the restored data is needed, ${BACK_UP_DESTINATION}. Then run \`etcd-syncer resync --force\` with the same options as \`run\`, and start etcd-syncer. You do not need to empty the standby.`,
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_CHECKPOINT_LOST: {
    what: "The checkpoint (etcd-syncer's progress record at the standby) is gone, although data was replicated there earlier.",
    why: '--dest-endpoints names another cluster, the standby was emptied or replaced, or the checkpoint key was deleted.',
    action: `Check that --dest-endpoints names the right cluster. If the primary is down, delete nothing. If it is up, refill the standby: (1) If there are still keys, ${BACK_UP_DESTINATION}. (2) Run \`etcd-syncer resync --force\` with the same options as \`run\`. (3) Start etcd-syncer. If there are still keys, start it with --on-nonempty=prune (deletes keys that the primary lacks) or --on-nonempty=merge (keeps them). With --source=raft, also add --join, or replication may stall with LOG_LOST. If the cluster was lost after its promotion, run \`etcd-syncer failback\`, which asks which cluster is the primary.`,
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_CHECKPOINT_FORMAT: {
    what: "The checkpoint (etcd-syncer's progress record at the standby) cannot be read.",
    why: '`promote --standby-only` has not finished, an operator overwrote it to block replication, a newer version of etcd-syncer wrote it, or it was edited by accident.',
    action:
      'If the message names --standby-only or format 6, repeat that promotion. Otherwise, read it at the standby: `etcdctl get --prefix __etcd_syncer__/` (or your --checkpoint-prefix). If it says `promoted manually`, or clients use the standby, disable the etcd-syncer service and leave the key in place. If the message says "unsupported", etcd-syncer was downgraded: go back to the version that ran before. If the key was edited by accident, delete it and follow `etcd-syncer explain DEST_CHECKPOINT_LOST`.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  DEST_FENCED: {
    what: 'This etcd-syncer stopped writing, because another one has taken over replication to the standby.',
    why: 'Two processes replicate the same primary to this standby. With --ha, that is a normal takeover, and this process stays up as a spare. Or `promote --standby-only` ran while this process was cut off; a restart then reports DEST_PROMOTED. Less often, the standby was restored from a backup; the message says so if that is possible.',
    action:
      'If every etcd-syncer for this standby runs with --ha, no action is needed. Otherwise, look for a second process (`pgrep -af etcd-syncer` on each host where it is installed). If there is one, it is replicating now: leave it running, and disable the service that reported this error. If both must run, give both --ha, or, if they replicate different keys, each its own --checkpoint-prefix. If there is none, start this one again: it resumes, reports DEST_PROMOTED after a failover with the emergency kit, or reports DEST_CHECKPOINT_OLDER if the standby was restored from a backup.',
    effect: 'stops',
    effectText:
      'without --ha, `run` exits with code 3. With --ha, it keeps running as a passive instance',
    appliesTo: APPLIES.mirror,
  },
  DEST_PROMOTED: {
    what: 'The standby has been promoted (made the primary by `etcd-syncer promote`), so replication to it has ended.',
    why: 'A failover or switchover took place, or a rehearsal is in progress; the message says when. The promotion record, a key in the promoted cluster, blocks replication from then on, even if clients have since moved back to the old primary.',
    action: `Run etcd-syncer with --after-promote, so that it watches the old primary. If that is an etcd cluster, make it the standby with \`etcd-syncer failback\`. If \`promote\` was interrupted, first run it again to finish. If clients use the old primary, do not fail back. To replicate from it again, run \`etcd-syncer promote --undo\`, which saves and discards what clients wrote to the promoted cluster. To end a rehearsal, run \`etcd-syncer rehearse --end\`: see docs/3-operate/rehearsal.md.`,
    effect: 'stops',
    effectText:
      'the command exits with code 3. `run --after-promote` stays up and watches the old primary',
    appliesTo: APPLIES.pair,
  },
  DEST_NOT_PRIMARY: {
    what: 'This etcd-syncer writes to a cluster that has its own standby, and the other cluster has become the primary. Its clients do not get the replicated keys, and leased keys expire there.',
    why: "--dest-endpoints names that cluster's members, or a gateway that has not seen the failover.",
    action:
      'Set --dest-endpoints to a gateway that serves the new primary, and restart etcd-syncer. It compares its keys there, and continues. If a copier at the other site has taken over, disable this one instead.',
    effect: 'stops',
    exception: 'Until a failback has made that cluster a standby, it is only reported.',
    appliesTo: APPLIES.mirror,
  },
  FAILBACK_UNSAVED_WRITES: {
    what: 'A client wrote to the old primary after `failback` had saved its data, or to the standby after `rehearse --end` or `promote --undo` had, so etcd-syncer does not overwrite it.',
    why: 'A client still uses the cluster that is to be overwritten. The message names a key that it wrote.',
    action:
      'Move that client to the other cluster, or stop it. Then repeat the command that has failed, which saves the new writes too. A running etcd-syncer continues without a restart.',
    effect: 'retried',
    exception:
      '`failback`, `rehearse --end` and `promote --undo` exit with code 3. So does `run`, if it finds the key while seeding.',
    appliesTo: APPLIES.etcdMirror,
  },
  DEST_ENTRY_SPLIT: {
    what: 'One transaction was too large for the standby, and was written in parts.',
    why: "The transaction exceeds the standby's --max-txn-ops or --max-request-bytes, or etcd-syncer's option of that name if it is set. No data is lost, but readers at the standby may have seen it partly applied.",
    action:
      "No action is needed if nothing reads the standby before a failover. To prevent a repeat, raise --max-txn-ops and --max-request-bytes on the standby's members. The log line gives the transaction's size in `operations`.",
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  DEST_LEASE_LOST: {
    what: 'A lease disappeared from the standby, and etcd-syncer restored it with its keys.',
    why: "etcd-syncer was down or disconnected for longer than the lease's TTL at the standby, or another client revoked the lease.",
    action:
      'Nothing needs repair. If this followed an outage, restart etcd-syncer with --lease-ttl-floor (the minimum TTL at the standby, 10 minutes by default) above the longest outage that you expect; the new value applies only to new leases. If there was no outage, find and stop the client that revokes leases at the standby.',
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  DEST_LEASES_END: {
    what: 'The standby does not renew leases. They expire there with their keys, although they are still alive at the primary.',
    why: "--dest-endpoints names an `etcd grpc-proxy`, which forwards keepalives without credentials. With auth enabled, members reject those since etcd 3.4.42, 3.5.28, 3.6.9 and 3.7.0. Each lease's keys are missing from its expiry until etcd-syncer restores them, shortly afterwards.",
    action:
      "Add the client URLs of the standby's members to --dest-endpoints, and restart etcd-syncer. If only the proxy is reachable, raise --lease-ttl-floor (the minimum TTL at the standby) so that leases expire less often.",
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  DEST_REFUSED: {
    what: 'The standby rejected a request.',
    why: 'It returned an error for which etcd-syncer has no more specific code. The message quotes that error.',
    action:
      "Read the etcd error that the message quotes, and fix its cause at the standby. If the cause is unclear, search the logs of the standby's members for that error. Then restart etcd-syncer, or repeat the command that failed.",
    effect: 'stops',
    appliesTo: APPLIES.pair,
  },
  AUTH_HELD: {
    what: 'A change to users, roles or the auth setting was not applied at the standby. If that leaves it more open than the primary, later keys wait.',
    why: 'The change could lock etcd-syncer out of the standby, could affect another tenant, or cannot be copied; the message says which.',
    action:
      'List the changes with `etcd-syncer auth held`, and handle each by its subject. (a) A subject that begins with `auth`: follow the advice in its text, or see docs/2-set-up/mirror-mode.md#when-keys-wait. (b) A user, or `role:NAME`: make the change with etcdctl, at the standby unless the message names the primary, then run `etcd-syncer auth settle SUBJECT`. Settling copies nothing, so follow it with `check --repair` for a user that was still held at a failback. To stop replicating users and roles instead, restart with --auth=skip.',
    effect: 'reported',
    appliesTo: APPLIES.etcdMirror,
  },
  AUTH_PASSWORD_UNKNOWN: {
    what: "A user's password could not be replicated, so the user cannot log in at the standby.",
    why: 'The standby runs etcd 3.4, which cannot accept a password hash. Less often, the primary runs 3.4 and etcd-syncer could not hash the password, for example because it is not valid UTF-8. The user has a random password at the standby until you set one.',
    action:
      'At the standby, run `etcdctl user passwd USER` for the user in the message. Then clear the warning with `etcd-syncer auth settle USER`. No restart is needed.',
    effect: 'reported',
    appliesTo: APPLIES.etcdMirror,
  },
  DEST_SHARED: {
    what: 'Other etcd-syncer processes also write to the standby.',
    why: 'Several sources are replicated to one standby. The message gives the cluster IDs of the other sources.',
    action:
      "Find the other processes: `ss -tn` on the standby's members lists the connected hosts, and `pgrep -af etcd-syncer` there shows the process. Check with `etcd-syncer config` that each process has its own --dest-prefix. If so, no action is needed. If not, they can overwrite each other's keys: correct their options as in docs/2-set-up/mirror-mode.md#several-pairs.",
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  DEST_REVISION_LOW: {
    what: "The standby's revision is below the primary's, or soon will be. This is harmless until clients switch to the standby.",
    why: 'Each cluster counts its own revisions. After a failover or switchover, a revision that a client remembers from the primary means a different write at the standby: Kubernetes caches go stale without an error, watches miss events, and a `mod_revision` compare can accept an old object.',
    action:
      'No action is needed if no client remembers revisions: Dubbo and Patroni do not, Kubernetes does. If clients have already switched, restart those that do. If they have not, plan a short stop of etcd-syncer and the standby, and run the commands that `etcd-syncer lift` prints ("Raise the revision of a standby" in docs/2-set-up/mirror-mode.md). Do not count on `promote`, which by default raises the revision only if that takes at most 5 s or 5,000 writes. If the standby is still empty, follow "Seed a new standby" in docs/2-set-up/mirror-mode.md instead.',
    effect: 'reported',
    appliesTo: APPLIES.etcdMirror,
  },
  LIMITS_DIFFER: {
    what: 'The primary accepts larger requests than the standby.',
    why: "The standby's --max-request-bytes is lower than the primary's. A value whose size falls between the two would stop replication in mirror mode (DEST_TOO_LARGE). In replica mode, it is replicated, but clients could not write it after a promotion.",
    action:
      "(1) Take the --max-request-bytes of the primary's members (1572864 by default), and add 4096. (2) Restart the standby's members one at a time with --max-request-bytes set to that sum. (3) Restart etcd-syncer with its own --max-request-bytes set to the same sum.",
    actionIn: {
      replica:
        "Restart the standby's members one at a time with the --max-request-bytes of the primary's.",
    },
    effect: 'reported',
    appliesTo: APPLIES.etcdPair,
  },
} as const satisfies ErrorSection;
