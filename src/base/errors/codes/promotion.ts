import { APPLIES } from '../../model/configuration.ts';
import type { ErrorSection } from './description.ts';

/**
 * Reasons why `promote` did not promote the destination, that is, end replication and open it to
 * clients. In PROMOTE_STANDBY, whose name cannot change, "STANDBY" means a passive instance under
 * --ha.
 */
export const PROMOTION_ERRORS = {
  PROMOTE_SOURCE_SILENT: {
    what: 'The promotion was refused because the source does not report its latest write.',
    why: 'The source is down, has no leader, or is unreachable. It may have acknowledged writes that were never replicated.',
    action:
      'If the source is running, restore the connection to it and try again. If it is lost, writes that were not replicated are lost too. See what may be missing with `etcd-syncer promote --accept-loss --dry-run`, then run `etcd-syncer promote --accept-loss`.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  PROMOTE_SOURCE_WRITTEN: {
    what: 'The promotion was refused because the source is still receiving writes.',
    why: 'Clients wrote to the source during the check. Anything that they write there after the promotion would be lost.',
    action:
      "Stop the source's clients and run the command again, or pass --accept-loss to accept losing their last writes.",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  PROMOTE_INCONSISTENT: {
    what: 'The promotion was refused because the destination does not match any single revision of the source.',
    why: "Nothing has been replicated yet, or a snapshot or large transaction is only partly written to the destination. A real promotion first finishes that write if etcd-syncer's data directory holds the rest; a dry run does not. In replica mode, the standby's members are down or lack entries, and the message says which.",
    action:
      'If the source is up, let `etcd-syncer run` catch up. If the source is lost and you used --dry-run, promote without --dry-run. If that is refused too, the destination\'s data is incomplete. Either restore the source\'s latest backup to a new cluster, which loses later writes, or accept missing and outdated keys: see "Manual promotion" in docs/failover.md.',
    actionIn: {
      replica:
        'Start the members of the standby that are down, and run the command again. If they cannot catch up, see "Without etcd-syncer" in docs/replica-mode.md.',
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  PROMOTE_DIFFERENT: {
    what: 'The promotion was refused because --check found differences between source and destination.',
    why: 'Another client writes to the destination, an expired lease is not restored yet, or changes to users and roles were not applied there. See CHECK_DIFFERENT.',
    action:
      'List the differences with `etcd-syncer check`. Fix them ("Repair differences" in docs/monitoring.md), and run `promote` again. To promote despite them, omit --check.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  PROMOTE_BUMP_TOO_FAR: {
    what: "The promotion was refused because raising the destination's revision above the source's would take too long.",
    why: 'Each revision takes one write. The message gives the estimated time.',
    action:
      'Raise the revision before the promotion ("Raise the revision of a standby" in docs/maintenance.md), or let clients wait longer with --bump-limit. Alternatively, promote without --bump-revision: the revision then stays low, and the report says which clients must be restarted.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  PROMOTE_UNDER_WAY: {
    what: 'Another promotion is in progress.',
    why: 'It was started with different options, which the message lists, so this command cannot attach to it.',
    action:
      'Wait for it to finish. To cancel it, attach to it by running the command in the message, and press Ctrl-C. Then run your own command.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  PROMOTE_CALLED_OFF: {
    what: 'The promotion was cancelled. The destination is not promoted, and a running etcd-syncer continues to replicate.',
    why: '`etcd-syncer promote` was interrupted (Ctrl-C or SIGTERM) before it wrote the promotion record.',
    action:
      'If you stopped the service for the promotion, start it again. To promote after all, run the command again.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  PROMOTE_BEHIND: {
    what: 'The promotion was refused because entries that the source has committed are not arriving.',
    why: "The source's leader has discarded them, and its snapshot is still in transit or cannot be delivered: look for PEER_NOT_DIALED or SNAPSHOT_REFUSED among the recent errors in `status`. With --source=watch, events may have been lost (SOURCE_EVENTS_LOST); the next write at the source repairs that.",
    action:
      "Let the source's clients resume, wait until `etcd-syncer status` shows `replicating`, and run the command again.",
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  PROMOTE_STANDBY: {
    what: 'This etcd-syncer is a passive instance (a spare process under --ha), so it cannot promote the destination.',
    why: 'With --ha, only the active instance can promote. The message names it.',
    action: "Run the command on the active instance's host, or point --http-url to that instance.",
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
} as const satisfies ErrorSection;
