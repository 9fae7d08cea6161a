import { APPLIES } from '../../model/configuration.ts';
import type { ErrorSection } from './description.ts';

const LEARNER_REMOVED =
  'Find out why the learner was removed. If that was meant to end replication, disable the etcd-syncer service. If it was a mistake, restart etcd-syncer with --join, which adds a new learner. If the primary was restored or started with --force-new-cluster, the standby may have newer data.';

/**
 * Errors about etcd-syncer's learner in the source. "SEAT" in the released codes means this
 * learner.
 */
export const LEARNER_ERRORS = {
  SEAT_MISSING: {
    what: 'etcd-syncer is not a member of the primary: no learner (non-voting member) there has its peer URL.',
    why: 'The learner was never added, or was added with a URL other than the one in --initial-advertise-peer-urls.',
    action:
      'If the message has an `etcdctl member add` command, run that, or start etcd-syncer with --join, which adds the learner. If it names another learner that was added for this instance, use its URL, unless a warning in the log says that another configuration has its port. For any other learner, run `etcd-syncer explain SEAT_SLOT_TAKEN`.',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  SEAT_REMOVED: {
    what: "etcd-syncer's learner (its non-voting membership) was removed from the primary.",
    why: '`etcdctl member remove` or `etcd-syncer leave` was run, or the primary was restored from a backup, which drops its learners. The standby keeps its data.',
    action: `${LEARNER_REMOVED} To keep it, fence the primary and run \`etcd-syncer promote --accept-loss\`. To follow the primary, run \`etcd-syncer resync --force\`.`,
    actionIn: {
      archive:
        'If the learner was removed to end the archive, disable the etcd-syncer service. If that was a mistake, restart etcd-syncer with --join, which adds a new learner. If the primary was restored on purpose, run `etcd-syncer resync` first.',
      replica: `${LEARNER_REMOVED} A restart with --join then leaves the standby unchanged, and \`etcd-syncer status\` names the commands that fail over, or follow the primary.`,
    },
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  SEAT_LEFT: {
    what: 'etcd-syncer refuses to start, because `etcd-syncer leave` was run to end replication.',
    why: "`leave` removed etcd-syncer from the primary's members, and left a file in --data-dir so that a restart does not undo that.",
    action:
      'If replication should stay off, disable the etcd-syncer service. To resume replication, delete the file that the message names, and start etcd-syncer with --join.',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  SEAT_PROMOTED: {
    what: "etcd-syncer was changed from a learner (non-voting member) to a voting member of the primary, which weakens the primary's quorum.",
    why: '`etcdctl member promote` was run, or `member update`, which has that effect in etcd up to 3.4.45, 3.5.30 and 3.6.11. Some cluster managers promote every learner: k3s and RKE2 do so every 15 s, as do operators such as the one in OpenShift.',
    action:
      'Do not stop etcd-syncer, and if it is down, start it with its data directory: a single-member primary has no leader without it. It removes itself from the primary and then exits; confirm with `etcdctl --endpoints=SOURCE member list`. If its host or directory is lost, follow "The learner was promoted" in docs/4-recover/troubleshooting.md. To resume after a mistaken promotion, run the `etcdctl member add` command in the message (--join does not do this), and start etcd-syncer. If a cluster manager promotes learners, disable that, or use --source=watch, which needs no learner (docs/2-set-up/mirror-mode.md#the-watch-source).',
    effect: 'stops',
    effectText:
      '`run` keeps running until it has removed itself from the primary, then exits with code 3',
    appliesTo: APPLIES.learner,
  },
  SEAT_STOLEN: {
    what: "Another process appears to be using the member ID of etcd-syncer's learner (its non-voting membership in the primary).",
    why: "The primary's members keep replacing their connections to etcd-syncer, as they do when two processes use one member ID.",
    action:
      'Look for a second etcd-syncer with the same peer URL or a copy of this --data-dir, for example on a cloned host (`pgrep -af etcd-syncer`). Stop that one. This one needs no restart.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  SEAT_SLOT_TAKEN: {
    what: 'The primary cannot accept another learner (non-voting member), so etcd-syncer cannot join it.',
    why: 'etcd allows only one learner, unless --max-learners is raised (3.6 and later).',
    action:
      'Find the existing learner with `etcdctl --endpoints=SOURCE member list`. If you added it for this instance, use its URL in --listen-peer-urls and any --initial-advertise-peer-urls. If etcd-syncer added it under an earlier peer URL, run `etcdctl --endpoints=SOURCE member remove ID`; never promote it. If it is a new etcd server, run `etcdctl member promote ID` once it has caught up. If it must stay a learner, raise --max-learners (3.6 and later), or switch etcd-syncer to --source=watch, which needs no learner (docs/2-set-up/mirror-mode.md#the-watch-source). Then start etcd-syncer again, if it has exited.',
    effect: 'stops',
    effectText:
      'the command exits with code 3. In replica mode with --ha, an instance that has never reached the other one keeps running, and waits until that one returns or its learner is removed',
    appliesTo: APPLIES.learner,
  },
  LOG_LOST: {
    what: "etcd-syncer has lost log entries that it had already acknowledged to the primary's leader.",
    why: 'The log in --data-dir was lost or truncated, or etcd-syncer was started with another directory. A leader on etcd 3.5 or older resends the entries. From 3.6 on, replication stalls until the primary has a new leader, or etcd-syncer rejoins as a new learner (non-voting member).',
    action:
      'Run `etcd-syncer status`. If the phase returns to `replicating`, no action is needed. If it does not, restart etcd-syncer with --join and --source-endpoints, so that it rejoins by itself. If you cannot use --join, run `etcdctl move-leader` at the primary: a new leader resends the entries.',
    effect: 'reported',
    effectText:
      'etcd-syncer keeps running. With a primary on 3.6 or later, it replicates nothing until it has rejoined or the leader has changed',
    appliesTo: APPLIES.learner,
  },
  SNAPSHOT_STALLED: {
    what: "The primary's leader is sending a snapshot on a connection that is dead, and sends nothing else until it notices.",
    why: 'A firewall or a NAT gateway has dropped the connection silently, and etcd sets no timeout for it. The leader waits for up to 15 minutes. Meanwhile it does not compact its raft log, so its memory grows.',
    action:
      'With --join and --source-endpoints, no action is needed: etcd-syncer replaces its learner (non-voting member), which makes the leader start again. Otherwise restart it with these options, or run `etcdctl move-leader` at the primary. If the error repeats, look for a firewall that limits how long a connection may last.',
    effect: 'reported',
    effectText:
      'etcd-syncer keeps running. It replicates nothing until it has rejoined, or the leader has changed or given up',
    appliesTo: APPLIES.learner,
  },
  PEER_NOT_DIALED: {
    what: "No member of the primary has connected to etcd-syncer's peer URL.",
    why: 'DNS, a firewall, a network policy or --listen-peer-urls keeps the members from reaching the URL in --initial-advertise-peer-urls. Replication works for now, but stalls as soon as the primary has to send a snapshot.',
    action:
      "Run `etcd-syncer status`. If it lists TLS_PEER_REFUSED, fix that: the members do connect, but their certificates are rejected. If it does not, run `curl -v` on etcd-syncer's peer URL from a primary member's host, and fix what blocks it. Restart etcd-syncer only if you change its options. If inbound connections are not possible, use --source=watch (docs/2-set-up/mirror-mode.md#the-watch-source).",
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
} as const satisfies ErrorSection;

/** True if the leader will send this learner no more entries, but would serve a new one. */
export function needsNewLearner(code: string): boolean {
  return code === 'LOG_LOST' || code === 'SNAPSHOT_STALLED';
}
