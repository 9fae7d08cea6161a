import { APPLIES } from '../../model/configuration.ts';
import type { ErrorsOfSubject } from './description.ts';

/** Errors of our seat at the source: the learner that its members take us for. */
export const SEAT_ERRORS = {
  SEAT_MISSING: {
    what: 'The source has no learner with our peer URL.',
    why: 'The seat was never added, or was added with another URL.',
    action:
      'Run the `etcdctl member add ... --learner` command in the message, or start with --join. Where that is refused, since another learner has the only place: see SEAT_SLOT_TAKEN.',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  SEAT_REMOVED: {
    what: 'Our seat was removed from the source.',
    why: 'Somebody ran `etcdctl member remove` for it, or `etcd-syncer leave`: a removed ID can never come back. Or the source was restored from a backup, which knows no learners.',
    action:
      'To go on, add a new learner with the same peer URL and start again: the checkpoint is kept. A source that was restored, or started with --force-new-cluster, has another history: see SOURCE_HISTORY_DIVERGED.',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  SEAT_LEFT: {
    what: 'Our seat was given up for good, and --join adds no new one.',
    why: 'Somebody ran `etcd-syncer leave`, and the service was started again.',
    action:
      'Switch the service off. To replicate again, remove the file that the message names and start it: the checkpoint is kept.',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  SEAT_PROMOTED: {
    what: 'Our seat was promoted to a voting member.',
    why: 'Somebody ran `etcdctl member promote` for it, or `member update`, after which releases up to 3.4.45, 3.5.30 and 3.6.11 take it for a voter. Or what manages the members of the source does so with every learner: k3s and RKE2 every 15 s, operators such as that of OpenShift. etcd-syncer is no etcd server; as a voter it lowers the fault tolerance of the source.',
    action:
      'etcd-syncer answers as a safe follower and removes itself, and --join adds no other seat, for that would be promoted, too. Was it a mistake? Run the `etcdctl member add ... --learner` command in the message, and start again. Does something promote all learners? Switch that off, or follow without a seat: `--source=watch` (docs/watch.md). Or follow an etcd that you run yourself: k3s takes one by --datastore-endpoint. With --ha only the replica that had the seat can do so: start it again with its data directory. A source of one member has no leader until then, and `etcdctl member remove` gets no answer.',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  SEAT_STOLEN: {
    what: 'Another process seems to use our seat.',
    why: 'The streams are replaced again and again, as two processes with one member ID do to each other.',
    action: 'Stop the other process. One seat is for one running etcd-syncer.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  SEAT_SLOT_TAKEN: {
    what: 'The source takes no further learner.',
    why: 'etcd allows one learner; from 3.6 on --max-learners may allow more.',
    action:
      'See `etcdctl member list`. Remove the other learner if it is a former seat of etcd-syncer, whose peer URL was another. If it is an etcd server that runs, promote it. Or raise --max-learners on a 3.6+ source. Or go on without a seat: `--source=watch` with the same --data-dir needs client URLs alone (docs/watch.md).',
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  LOG_LOST: {
    what: 'The leader believes that we acknowledged more than our log holds.',
    why: 'The local log was lost or lost its end, or the seat was used with another data directory. Leaders up to 3.5 go back, those from 3.6 on never do.',
    action:
      'With --join and --source-endpoints the seat is given up and a new one taken. Otherwise move the leader (`etcdctl move-leader`), or remove the seat (`etcdctl member remove`) and add a new learner with the same peer URL. The checkpoint at the destination is resumed.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  PUBLISH_REFUSED: {
    what: 'The name of our seat is not published for now.',
    why: '--publish-name proposes an entry that a member of another line would not survive. The message says what does not fit: a member that does not answer, an upgrade, a downgrade or a membership change under way.',
    action:
      'Nothing: it is looked at again every few seconds. Replication does not need it; the seat is shown as unstarted.',
    effect: 'reported',
    appliesTo: ['raft'],
  },
  PEER_NOT_DIALED: {
    what: 'No member of the source reaches us at our peer URL.',
    why: 'The URL of the seat does not lead here: its name, a firewall, a network policy or --listen-peer-urls. Or we refuse the certificates of the members, and `TLS_PEER_REFUSED` is among the last errors.',
    action:
      'Try it from a member: `curl -v` to the URL. Without it we can follow the log, but never take a snapshot: the leader tries to send it again and again. Where no way can be opened, `--source=watch` needs none.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
} as const satisfies ErrorsOfSubject;
