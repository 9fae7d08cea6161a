import { APPLIES } from '../../model/configuration.ts';
import type { ErrorSection } from './description.ts';

/**
 * Errors about etcd-syncer's learner in the source. "SEAT" in the released codes means this
 * learner.
 */
export const LEARNER_ERRORS = {
  SEAT_MISSING: {
    what: "The source has no learner with etcd-syncer's peer URL.",
    why: 'The learner was never added, or was added with a different URL.',
    action:
      'Run the `etcdctl member add ... --learner` command in the message, or start with --join. If the source rejects that because it already has a learner, see SEAT_SLOT_TAKEN.',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  SEAT_REMOVED: {
    what: "etcd-syncer's learner was removed from the source.",
    why: 'It was removed with `etcdctl member remove` or `etcd-syncer leave`, and etcd never readmits a removed member ID. Restoring the source from a backup also drops its learners.',
    action:
      'To resume from the checkpoint, add a new learner with the same peer URL and restart etcd-syncer. If the source was restored or started with --force-new-cluster, its history has changed: see SOURCE_HISTORY_DIVERGED.',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  SEAT_LEFT: {
    what: 'The learner was removed on purpose, so --join does not add a new one.',
    why: 'The service was started again after `etcd-syncer leave`.',
    action:
      'Disable the service. To resume replication from the checkpoint instead, delete the file that the message names and start the service.',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  SEAT_PROMOTED: {
    what: "etcd-syncer's learner was promoted to a voting member of the source.",
    why: 'It was promoted with `etcdctl member promote`, or by `member update`, which turns a learner into a voter in etcd up to 3.4.45, 3.5.30 and 3.6.11. Some cluster managers promote every learner: k3s and RKE2 do so every 15 s, as do operators such as the one in OpenShift. etcd-syncer is not an etcd server, so as a voter it reduces the fault tolerance of the source.',
    action:
      'etcd-syncer acts as a safe follower until it has removed itself from the source. --join does not add another learner, which might be promoted too. If the promotion was a mistake, run the `etcdctl member add ... --learner` command in the message and restart. If a cluster manager promotes every learner, disable that, use `--source=watch`, which needs no learner (docs/watch.md), or run etcd yourself (k3s accepts an external one with --datastore-endpoint). With --ha, only the instance that owned the learner can remove it, so restart that instance with its data directory. Until then a single-member source has no leader, and `etcdctl member remove` gets no response.',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  SEAT_STOLEN: {
    what: "Another process appears to be using this learner's member ID.",
    why: 'The raft streams keep being replaced, which happens when two processes connect with the same member ID.',
    action: 'Stop the other process. Only one etcd-syncer may use a learner at a time.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  SEAT_SLOT_TAKEN: {
    what: 'The source cannot accept another learner.',
    why: 'etcd allows only one learner, unless --max-learners is raised (3.6 and later).',
    action:
      'Find the other learner with `etcdctl member list`. If etcd-syncer left it behind under an earlier peer URL, remove it. If it is a running etcd server, promote it. Alternatively, raise --max-learners on a 3.6+ source, or switch to `--source=watch` with the same --data-dir, which needs only client URLs (docs/watch.md).',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  LOG_LOST: {
    what: "The local log lacks entries that the source's leader has recorded as acknowledged.",
    why: 'The local log was lost or truncated, or the learner was used with another data directory. Leaders up to etcd 3.5 resend the missing entries; from 3.6 on they never do.',
    action:
      'With --join and --source-endpoints, etcd-syncer replaces the learner automatically. Otherwise transfer leadership (`etcdctl move-leader`), or remove the learner (`etcdctl member remove`) and add a new one with the same peer URL. Replication resumes from the checkpoint at the destination.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  PUBLISH_REFUSED: {
    what: "Publishing the learner's name has been postponed.",
    why: '--publish-name proposes an entry that would crash a member of a different minor version, so etcd-syncer waits until that is ruled out. The message gives the reason: a member that does not respond, or an upgrade, downgrade or membership change in progress.',
    action:
      'No action is needed: the check is repeated every few seconds. Replication does not depend on the name. Until it is published, the learner is listed as unstarted.',
    effect: 'reported',
    appliesTo: ['raft'],
  },
  PEER_NOT_DIALED: {
    what: "No member of the source has connected to etcd-syncer's peer URL.",
    why: "The learner's peer URL does not reach this process, because of DNS, a firewall, a network policy or --listen-peer-urls. If `TLS_PEER_REFUSED` is among the recent errors, the members do connect, but etcd-syncer rejects their certificates.",
    action:
      "Test the URL from a member's host with `curl -v`, and fix what blocks it. Until then etcd-syncer can follow the log but cannot receive a snapshot, which the leader keeps trying to send. If inbound connections are not possible, use `--source=watch`.",
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
} as const satisfies ErrorSection;
