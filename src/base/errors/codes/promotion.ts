import { APPLIES } from '../../model/configuration.ts';
import type { ErrorsOfSubject } from './description.ts';

/** Errors that say why `promote` did nothing. */
export const PROMOTION_ERRORS = {
  PROMOTE_SOURCE_SILENT: {
    what: 'The destination is not promoted, for the source does not say where it stands.',
    why: 'It is down or has no leader, or the way to it is broken. It may have acknowledged writes that are not here.',
    action:
      'When the source is there, bring the way to it back. When it is dead: `etcd-syncer promote --accept-loss`; --dry-run says first what may be missing.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  PROMOTE_SOURCE_WRITTEN: {
    what: 'The destination is not promoted, for the source is still written to.',
    why: 'Its revision moved while it was looked at. What its clients write after the cut-over would be lost.',
    action:
      'Stop the clients of the source and run it again; or accept with --accept-loss that their last writes are lost.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  PROMOTE_INCONSISTENT: {
    what: 'The destination is not promoted, for it stands at no single revision of the source.',
    why: 'Nothing has come yet, or it is on its way to a snapshot, or holds only a part of a large transaction, and what is missing is not here.',
    action:
      'Let `etcd-syncer run` finish while the source lives. When it is dead and this was a dry run, promote all the same: that finishes what the data directory has whole, or else refuses. After that restore the newest snapshot of the source instead, or use the destination as it is: "By hand" in docs/cut-over.md.',
    actionIn: {
      replica:
        'Start the members of the standby that are down, and run it again. If they cannot catch up, see "Without etcd-syncer" in docs/replica-mode.md.',
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  PROMOTE_DIFFERENT: {
    what: 'The destination is not promoted, for the comparison of --check found differences.',
    why: 'See CHECK_DIFFERENT.',
    action:
      'Look with `etcd-syncer check`, put right what it lists, and run it again; or leave --check away.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  PROMOTE_BUMP_TOO_FAR: {
    what: "The destination is not promoted, for raising its revision above the source's would take too long.",
    why: 'Each revision takes a write of its own; the message has the estimate.',
    action:
      'Raise the revision before the cut-over, as "Lift the revision of a standby" in docs/procedures.md has it; or give it more time with --bump-limit; or promote without --bump-revision: then it is left as it is, and the report says who has to begin anew.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  PROMOTE_UNDER_WAY: {
    what: 'Another promotion is under way.',
    why: 'It was asked for with other options, which the message names; who joined it would get what he did not ask for.',
    action:
      'Wait for its end. Or call it off: run the command of the message, which joins it, and stop that with Ctrl-C. Then run yours.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  PROMOTE_CALLED_OFF: {
    what: 'The promotion was called off. The destination is not promoted, and an etcd-syncer that runs goes on replicating.',
    why: '`etcd-syncer promote` was stopped (Ctrl-C, SIGTERM) before the destination was marked.',
    action:
      'If the service was stopped for it, start it again. To promote the destination after all, run the command again.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  PROMOTE_BEHIND: {
    what: 'The destination is not promoted, for entries that the source has committed do not come here.',
    why: 'The leader no longer holds them, and its snapshot is on its way, or cannot come: see the last errors in `status` (PEER_NOT_DIALED, SNAPSHOT_REFUSED). Or a watch has lost events (SOURCE_EVENTS_LOST), which the next write at the source mends.',
    action:
      'Let the clients of the source go on, wait until `status` says that it replicates, and run it again.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  PROMOTE_STANDBY: {
    what: 'This replica does not write, so it cannot promote.',
    why: 'With --ha the replica that leads does; the message names it.',
    action: 'Run the command on the host of that instance, or name it with --http-url.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
} as const satisfies ErrorsOfSubject;
