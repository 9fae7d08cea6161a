import { APPLIES } from '../../model/configuration.ts';
import type { ErrorSection } from './description.ts';

/**
 * Reasons why `promote` did not promote the destination, that is, end replication and open it to
 * clients. In PROMOTE_STANDBY, whose name cannot change, "STANDBY" means a passive instance under
 * --ha.
 */
export const PROMOTION_ERRORS = {
  PROMOTE_SOURCE_SILENT: {
    what: 'The promotion was refused because the primary does not answer, so etcd-syncer cannot tell whether every write was replicated.',
    why: "The primary is down, has no leader, or is unreachable from etcd-syncer's host.",
    action:
      'Decide whether to wait for the primary. If it will be back soon, wait and repeat the command: nothing is lost. To fail over now, first keep clients away from the primary, which may still be running behind a partition. Then see what may be lost with `etcd-syncer promote --accept-loss --dry-run`, and run `etcd-syncer promote --accept-loss`.',
    effect: 'stops',
    appliesTo: APPLIES.pair,
  },
  PROMOTE_SOURCE_WRITTEN: {
    what: 'The promotion was refused because the primary is still receiving writes.',
    why: 'Clients still use the primary. Anything that they write there after the promotion would be lost.',
    action:
      "Stop the primary's clients, or keep them from reaching it, and repeat the command. If you cannot stop them, add --accept-loss: their last writes are then lost.",
    effect: 'stops',
    appliesTo: APPLIES.pair,
  },
  PROMOTE_INCONSISTENT: {
    what: "The promotion was refused, or cannot continue, because the standby's data is incomplete.",
    why: "Nothing has been replicated yet, or a snapshot or large transaction is only partly written to the standby. With --standby-only, the standby may instead hold a rehearsal's writes. In replica mode, the standby's members are down, lack entries, differ from the primary or are out of space; the message says which.",
    action:
      "If the primary is up, keep `run` running until `etcd-syncer status` says that the standby is keeping up, then promote. If the primary is lost and this was a dry run, promote without --dry-run, which first completes the write if --data-dir holds the rest. If a real promotion is refused, choose one: restore the primary's latest backup to a new cluster (consistent, but without later writes), or use the standby with missing and outdated keys: stop etcd-syncer, and run `etcd-syncer promote --accept-loss --standby-only --accept-incomplete`.",
    actionIn: {
      replica:
        'If the message names another error code, follow its advice. If members of the standby are down, start them and repeat the command. If they are out of disk space, free some and restart etcd-syncer. If they cannot catch up or elect a leader, stop every instance and run `etcd-syncer promote --accept-loss --standby-only`. If most are lost for good, see "Most members are lost" in docs/4-recover/troubleshooting.md.',
    },
    effect: 'stops',
    appliesTo: APPLIES.pair,
  },
  PROMOTE_DIFFERENT: {
    what: 'The promotion was refused because --check found differences between the primary and the standby.',
    why: 'Another client writes to the standby, an expired lease is not restored yet, or a change to users or roles was not applied there.',
    action: `List the differences with \`etcd-syncer check\`. To fix them, read the plan from \`etcd-syncer check --repair\`, apply it with --yes, and repeat \`promote\`. If they are acceptable, repeat \`promote\` without --check.`,
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  PROMOTE_BUMP_TOO_FAR: {
    what: "The promotion was refused because raising the standby's revision above the primary's would take too long.",
    why: '--bump-revision needs one write for each missing revision, and the time that the message estimates exceeds --bump-limit.',
    action:
      'If clients can wait that long, repeat the command with --bump-limit=SECONDS above the estimate. If you must promote now, omit --bump-revision, and afterwards restart every client that remembers revisions, such as Kubernetes API servers. If you can postpone the promotion, first follow "Raise the revision of a standby" in docs/2-set-up/mirror-mode.md.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  PROMOTE_UNDER_WAY: {
    what: 'Another promotion, or a rehearsal, is in progress.',
    why: '`etcd-syncer promote` was already run with different options, and the message shows that command. Or a rehearsal has not been ended.',
    action:
      'End a rehearsal with `etcd-syncer rehearse --end`, or in a real disaster with `etcd-syncer promote --accept-loss`. Otherwise, run the command in the message: it shows the progress of that promotion, and starts no second one. If its options are right, let it finish. If they are wrong, press Ctrl-C, which cancels it unless replication has already ended, and then run your own command.',
    effect: 'stops',
    appliesTo: APPLIES.pair,
  },
  PROMOTE_CALLED_OFF: {
    what: 'The promotion was cancelled. The standby is not promoted, and a running etcd-syncer continues to replicate.',
    why: '`etcd-syncer promote` was interrupted (Ctrl-C or SIGTERM) before it ended replication. Under --ha in replica mode, the promoting instance may instead have failed before the promotion reached the standby.',
    action:
      'To promote after all, repeat the command. To continue replicating, keep clients on the primary, and start the etcd-syncer service if you had stopped it.',
    effect: 'stops',
    appliesTo: APPLIES.pair,
  },
  PROMOTE_BEHIND: {
    what: 'The promotion was refused because writes that the primary has committed are not reaching etcd-syncer.',
    why: "The primary's leader has discarded those entries, and the snapshot that replaces them is still in transit or cannot be delivered. With --source=watch, the watch may have missed events; the next write at the primary repairs that.",
    action:
      'If you can wait, let clients use the primary again. If `etcd-syncer status` lists a recent error, such as PEER_NOT_DIALED or SNAPSHOT_REFUSED, follow `etcd-syncer explain CODE`. With --source=watch and an idle primary, write any replicated key there. When `status` says that the standby is keeping up, stop the clients and repeat the command. If you cannot wait, save the missing writes with `etcdctl snapshot save FILE` at the primary, and run `etcd-syncer promote --accept-loss`: the standby will not have them.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  PROMOTE_STANDBY_SERVED: {
    what: '`promote --standby-only` was refused because a working etcd-syncer serves this standby.',
    why: 'That instance may have writes that the standby lacks, and can tell whether the primary is really down.',
    action:
      'Run `etcd-syncer promote --accept-loss` on its host, without --standby-only. If it cannot promote, stop every instance and repeat this command.',
    effect: 'stops',
    appliesTo: APPLIES.pair,
  },
  PROMOTE_FENCE_FAILED: {
    what: '`promote` stopped because --fence-command failed. The primary may be partly fenced. Or `fence` could not tell which cluster to block or stop.',
    why: 'The program could not be started, exited with a code other than 0, was interrupted, or ran for longer than --fence-timeout. Or a stored program was not started, for the reason in the message.',
    action:
      "Read the program's output above the error. It runs without a shell, arguments or terminal, so put a command line into an executable script. Repeat the command, or fence the primary yourself and pass --fence-command=none. `fence` needs a response from the cluster that is to stay open, and `fence --stop-writes` from both, after a promotion.",
    effect: 'stops',
    appliesTo: APPLIES.pair,
  },
  PROMOTE_STANDBY: {
    what: '`promote` reached a passive instance (a spare etcd-syncer process under --ha), which cannot promote the standby.',
    why: 'With --ha, only the active instance can promote or, if none is active in replica mode, the one with the newest data. A passive instance forwards the command, unless it cannot reach or identify that one, or either runs an older release.',
    action:
      'Repeat the command on the host of the active instance, which the message and `etcd-syncer status` name. From another host, point --http-url to that instance and pass its --http-token-file.',
    effect: 'stops',
    appliesTo: APPLIES.pair,
  },
  OLD_SOURCE_WRITABLE: {
    what: 'The standby has been promoted, but the old primary still accepts writes, or may.',
    why: 'The old primary has returned, or was never stopped. One that does not respond may still serve the clients at its site, and a cluster that has replaced it may be a restored backup. The promoted cluster does not get what clients write there, and a lock can have a holder in each cluster.',
    action:
      "Switch all clients to the promoted cluster. If the pair covers the whole cluster, stop the old primary's writes with `etcd-syncer fence --stop-writes`, and otherwise block the clients' access to it. Leave etcd-syncer running, and run `etcd-syncer failback` to make the old primary the standby. If you no longer need the old primary, stop it, and then etcd-syncer.",
    actionIn: {
      zookeeper:
        'Switch all clients to the promoted cluster, and then stop the ZooKeeper ensemble.',
    },
    effect: 'reported',
    appliesTo: APPLIES.pair,
  },
  OLD_SOURCE_UNSAVED: {
    what: 'After a promotion, etcd-syncer cannot check the old primary, or cannot save the writes that only it has.',
    why: 'The old primary rejects the login or certificate, has compacted those revisions, or was restored from a backup. Or --source-endpoints is not set, the disk is full, or the saved changes have reached --log-max-size. During a failback in mirror mode, the backup is on another host, or was lost with the data directory.',
    action:
      'Keep clients away from the old primary, and turn off its automatic compaction: `etcd-syncer failback` saves every write that is not compacted. Then fix the cause that `etcd-syncer status` shows. If you restart etcd-syncer to change an option, add --after-promote.',
    actionIn: {
      zookeeper:
        'Check yourself that the ZooKeeper ensemble is stopped, and fix the cause that `etcd-syncer status` shows.',
    },
    effect: 'reported',
    appliesTo: APPLIES.pair,
  },
} as const satisfies ErrorSection;
