import { APPLIES } from '../../model/configuration.ts';
import type { ErrorSection } from './description.ts';

/**
 * Errors about etcd-syncer's learner in the source. "SEAT" in the released codes means this
 * learner.
 */
export const LEARNER_ERRORS = {
  SEAT_MISSING: {
    what: "The source has no learner with etcd-syncer's peer URL.",
    why: "etcd-syncer receives the source's log as a learner (a non-voting member). That learner was never added, or was added with a different URL.",
    action:
      'Run the `etcdctl member add ... --learner` command in the message, or start with --join. If the source rejects that because it already has a learner, see SEAT_SLOT_TAKEN.',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  SEAT_REMOVED: {
    what: "etcd-syncer's learner (its non-voting membership) was removed from the source.",
    why: 'It was removed with `etcdctl member remove` or `etcd-syncer leave`, and etcd never readmits a removed member ID. Restoring the source from a backup also drops its learners.',
    action:
      'If the source was restored or started with --force-new-cluster, see SOURCE_HISTORY_DIVERGED first. If the removal was intended, disable the etcd-syncer service. Otherwise restart etcd-syncer with --join, or first run `etcdctl member add NAME --learner --peer-urls=URL` at the source, with the same peer URL.',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  SEAT_LEFT: {
    what: "etcd-syncer's learner (its non-voting membership in the source) was removed on purpose, so --join does not add a new one.",
    why: 'The service was started again after `etcd-syncer leave`.',
    action:
      'Disable the etcd-syncer service. To resume replication instead, delete the file that the message names and start the service.',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  SEAT_PROMOTED: {
    what: "etcd-syncer's learner (its non-voting membership) was promoted to a voting member of the source.",
    why: 'It was promoted with `etcdctl member promote`, or by `member update`, which turns a learner into a voter in etcd up to 3.4.45, 3.5.30 and 3.6.11. Some cluster managers promote every learner: k3s and RKE2 do so every 15 s, as do operators such as the one in OpenShift. etcd-syncer is not an etcd server, so as a voter it reduces the fault tolerance of the source. It therefore removes itself from the source, and then exits. --join does not add another learner, because that one might be promoted too.',
    action:
      'Keep the promoted etcd-syncer running, or start it with its data directory, until `etcdctl member list` at the source no longer shows it. While it is down, a single-member source has no leader, and answers neither `member remove` nor `member list`. If that host or directory is lost, see "The learner was promoted" in docs/maintenance.md. Then, if the promotion was a mistake, run the `etcdctl member add ... --learner` command in the message and restart etcd-syncer. If a cluster manager promotes every learner, disable that, use `--source=watch`, which needs no learner (docs/watch.md), or run etcd yourself (k3s: --datastore-endpoint).',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  SEAT_STOLEN: {
    what: "Another process appears to be using the member ID of etcd-syncer's learner (its non-voting membership in the source).",
    why: 'The raft streams keep being replaced, which happens when two processes connect with the same member ID.',
    action:
      'Look for a second etcd-syncer with the same peer URL or a copy of this data directory, and stop it.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  SEAT_SLOT_TAKEN: {
    what: 'The source cannot accept another learner (non-voting member), so etcd-syncer cannot join it.',
    why: 'etcd allows only one learner, unless --max-learners is raised (3.6 and later).',
    action:
      'Find the other learner with `etcdctl member list` at the source. Never promote a learner that belongs to an etcd-syncer. If one was left behind under an earlier peer URL, run `etcdctl member remove ID`. If it is a running etcd server, run `etcdctl member promote ID`. Alternatively, raise --max-learners on a 3.6+ source, or switch to `--source=watch` with the same --data-dir, which needs only client URLs (docs/watch.md).',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  LOG_LOST: {
    what: "etcd-syncer's log lacks entries that the source's leader has recorded as acknowledged.",
    why: "The log in --data-dir was lost or truncated, or etcd-syncer's learner (its non-voting membership in the source) was used with another data directory. Leaders up to etcd 3.5 resend the missing entries. From 3.6 on they never do, so etcd-syncer keeps running but replicates nothing until the leader changes or the learner is replaced. With --join and --source-endpoints, etcd-syncer replaces the learner automatically.",
    action:
      'No action is needed if the source runs etcd 3.5 or older, or if etcd-syncer already runs with --join and --source-endpoints. Otherwise restart it with both, or run `etcdctl move-leader` at the source. You can also remove the learner (`etcdctl member remove ID`) and add a new one with the same peer URL.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  PUBLISH_REFUSED: {
    what: "Publishing the name of etcd-syncer's learner (its non-voting membership in the source) has been postponed.",
    why: '--publish-name proposes an entry that would crash a member of a different minor version, so etcd-syncer waits until that is ruled out. The message gives the reason: a member that does not respond, or an upgrade, downgrade or membership change in progress. The check is repeated every few seconds. Until the name is published, `etcdctl member list` shows the learner as unstarted.',
    action: 'No action is needed. Replication does not depend on the name.',
    effect: 'reported',
    appliesTo: ['raft'],
  },
  PEER_NOT_DIALED: {
    what: "No member of the source has connected to etcd-syncer's peer URL.",
    why: "The peer URL of etcd-syncer's learner (its non-voting membership in the source) does not reach this process, because of DNS, a firewall, a network policy or --listen-peer-urls. etcd-syncer can still follow the log, but cannot receive a snapshot, which the leader keeps trying to send.",
    action:
      "If `etcd-syncer status` lists `TLS_PEER_REFUSED`, fix that first: the members do connect, but their certificates are rejected. Otherwise test the URL from a source member's host with `curl -v`, and fix what blocks it. If inbound connections are not possible, use `--source=watch`.",
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
} as const satisfies ErrorSection;
