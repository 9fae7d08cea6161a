import { APPLIES } from '../../model/configuration.ts';
import type { ErrorsOfSubject } from './description.ts';

/** Errors in a command's request: its options and the files that it was given. */
export const REQUEST_ERRORS = {
  CONFIG_INVALID: {
    what: 'An option has a value that cannot be used.',
    why: 'A flag, an environment variable or the configuration file holds it; the message names which.',
    action:
      'Correct the value. `etcd-syncer run --help` lists the options with their forms, and `etcd-syncer config` shows where each value comes from.',
    effect: 'stops',
    appliesTo: APPLIES.always,
    isUsage: true,
  },
  CONFIG_FILE: {
    what: 'The configuration file or a password file cannot be used.',
    why: 'It is missing or unreadable, the configuration is not YAML, or the password is not one line of UTF-8.',
    action: 'Correct the file that the message names.',
    effect: 'stops',
    appliesTo: APPLIES.always,
    isUsage: true,
  },
  OPTION_IGNORED: {
    what: 'An option is set but has no effect.',
    why: 'It does not apply to the chosen --source and --mode, or it depends on another option that is not set.',
    action:
      'Remove the option, or set the one it depends on. `etcd-syncer config` shows where it is set.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  SECRET_FILE_EXPOSED: {
    what: 'Every user of this host can read a file that contains a password, token or private key.',
    why: 'The permissions of the file and of its directories allow it.',
    action:
      'Run `chmod o-r FILE`, and make sure that the user of etcd-syncer can still read it. In Kubernetes, set `defaultMode: 0440` on the volume.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  INTERRUPTED: {
    what: 'The command was told to stop before it was done.',
    why: 'It got SIGTERM or SIGINT.',
    action: 'Run it again: it goes on where it stopped.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  RESYNC_NOT_NEEDED: {
    what: 'Nothing says that the standby has to be compared with the source anew.',
    why: 'The source has the history that the standby follows, as far as is known, or the comparison that was asked for before is still to be done.',
    action:
      'Look at `etcd-syncer status`. If you know that the source was restored, or the standby, add --force: that costs a comparison, and no data.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  CHECK_NO_CHECKPOINT: {
    what: 'The destination has no checkpoint of this source, so nothing says at which revision to compare.',
    why: 'Nothing was replicated there yet, --checkpoint-prefix is another one, or one of the endpoints is of another cluster.',
    action: 'Correct the endpoints and --checkpoint-prefix, or start `etcd-syncer run` first.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  CHECK_NO_PAIR: {
    what: 'There are no revisions of source and destination that belong together.',
    why: 'The destination is being brought to a snapshot or holds a part of an entry, or one side has compacted the revision: the source that of the checkpoint, the destination the one at which it stood at a snapshot. Or leases, users or roles differ, which have no revisions, and the destination was not seen to catch up: that may be all there is to it. Or nothing differs, but the checkpoint does not move though the source has written more. Or the destination was promoted, and clients write there. The message says which.',
    action:
      'After a promotion compare with a snapshot of the source: --snapshot. Otherwise let `etcd-syncer run` catch up and check again, or give a longer --wait. While it writes nothing it moves its checkpoint every 1,000 entries, or once a minute.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  REPAIR_NOT_NOW: {
    what: 'The running etcd-syncer cannot repair the destination now.',
    why: 'It does not write (another replica does), follows another source, brings the destination to a snapshot or promotes it, or is at another repair. The message says which.',
    action:
      'Ask the one that writes (`etcd-syncer status` names it; --http-url), and when its phase is `replicating`.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  AUTH_NOT_HELD: {
    what: 'There is nothing to settle of that user or role.',
    why: 'It was settled before, by hand or by a later change, or the data directory is another one.',
    action: 'Look with `etcd-syncer auth held`.',
    effect: 'stops',
    appliesTo: APPLIES.etcdMirror,
  },
  SAME_CLUSTER: {
    what: 'Source and destination are one cluster.',
    why: 'The endpoints of both lead to the same members: every write there would come back and be undone. Or the two were set up with the same peer URLs and the same --initial-cluster-token, which gives them one cluster ID.',
    action:
      'Correct --source-endpoints or --dest-endpoints. A standby that has the cluster ID of the source is told from it by our seat: `run` takes it, if --dest-endpoints names its members and no `etcd grpc-proxy`; for `bootstrap`, set it up with an --initial-cluster-token of its own.',
    effect: 'stops',
    appliesTo: APPLIES.etcdMirror,
  },
  PAIR_REVERSED: {
    what: 'What is written to the destination is replicated back to the source.',
    why: 'Another etcd-syncer goes the other way, or several of them close a circle. Each direction may have prefixes of its own: leases and users go round all the same, and take keys of live clients along. Or that direction has ended without a cut-over, and its checkpoint is left at the source.',
    action:
      'Decide for one direction, and stop the other one for good. Then end its checkpoint, whose key the message names: `etcdctl --endpoints=$SOURCE put KEY \'ended\'`. If the destination is only a clone that has the cluster ID of a cluster before the source, give --dest-is-clone: docs/procedures.md, "Several pairs".',
    effect: 'stops',
    appliesTo: APPLIES.etcdMirror,
  },
  STATUS_UNREACHABLE: {
    what: 'No running etcd-syncer answers.',
    why: 'It is not running, or has another data directory and HTTP port.',
    action: 'On its host, give the command its --data-dir. From another host, use --http-url.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HTTP_REQUEST: {
    what: 'The HTTP port cannot make sense of a request.',
    why: 'Path, method or body are not what it takes: most likely the two sides are of different versions.',
    action: 'Compare the versions: `etcd-syncer --version` and the one that `status --json` shows.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HTTP_TOKEN: {
    what: 'The file of --http-token-file holds no token that can be used.',
    why: 'It cannot be read, or has not one line of 16 to 4,096 bytes of printable ASCII.',
    action: 'Write one, for example with `openssl rand -hex 32`, and restrict who may read it.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HTTP_FORBIDDEN: {
    what: 'An admin request over HTTP is not allowed.',
    why: 'The running etcd-syncer has neither --http-token-file nor --http-client-ca-file, a web page of another origin sent the request, or the token would have been sent over plain HTTP although TLS is configured.',
    action:
      'Run the command on the host of etcd-syncer, as root or the user that runs it, with its --data-dir and without --http-url: that needs no token. For remote access, start it with --http-token-file or --http-client-ca-file. With TLS, use https in --http-url and --replica-url.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HTTP_UNAUTHORISED: {
    what: 'The HTTP port does what was asked for operators only.',
    why: 'No token was shown, or not the one of the running etcd-syncer; or no certificate of its CA for clients.',
    action:
      'Give the command the same --http-token-file, or --http-client-cert-file and --http-client-key-file. On the host of etcd-syncer, use its --data-dir instead of --http-url: that needs neither.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_READ: {
    what: 'A snapshot file cannot be read.',
    why: 'It is missing, belongs to somebody else, or the disk failed; the message has the cause.',
    action: 'Correct the path or the mode of the file.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_NOT_BBOLT: {
    what: 'A file is not an etcd database.',
    why: 'It does not begin with the pages of bbolt, the format in which etcd keeps and sends its data.',
    action:
      'Name a file made by `etcdctl snapshot save`, received from a member, or `member/snap/db` of a stopped member.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_HASH: {
    what: 'The checksum at the end of a snapshot file is wrong.',
    why: 'The file changed after `etcdctl snapshot save` wrote it, or a part of it is missing.',
    action: 'Copy the file again, or save a new snapshot.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_DAMAGED: {
    what: 'A snapshot file is damaged.',
    why: 'It is cut off, or a page of it contradicts itself; the message names the page. The copy or the disk is at fault, or the database of the member that made it; or that member runs, and writes to it.',
    action:
      'Copy or save it again, from another member if it comes out the same. Nothing of it was used.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_WRITE: {
    what: 'A snapshot file cannot be written.',
    why: 'A file of this name is there already, or the disk is full or failed; the message has the cause.',
    action: 'Name another file, or make room.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_OLD: {
    what: 'A new standby cannot be made of a snapshot, for the data directory is past it.',
    why: 'The directory was used since the snapshot was taken: `run` would go on behind an entry that the new standby has not reached.',
    action: 'Save a new snapshot of the source, or name an empty --data-dir.',
    effect: 'stops',
    appliesTo: APPLIES.etcdMirror,
  },
  SNAPSHOT_FOREIGN: {
    what: 'A snapshot is not the one that it was said to be.',
    why: 'The database stands at another entry than its message, or is of another cluster than the source.',
    action: 'Name a snapshot of this source. One that the leader sent is refused, and sent again.',
    effect: 'stops',
    appliesTo: APPLIES.etcdSource,
  },
  WAL_READ: {
    what: "A member's log cannot be read.",
    why: 'The directory is missing, holds no .wal files, belongs to somebody else, or the disk failed; the message has the cause.',
    action: "Name a member's data directory, or the folder of its .wal files, with --from-wal.",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  WAL_DAMAGED: {
    what: "A member's log is damaged.",
    why: 'A record fails its checksum or is none, a file of the row is missing, or entries are; the message names the file and the offset. A torn end of the last file is no damage.',
    action:
      'Check the disk of that member. Its peers hold the same entries: use the log of another one.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
} as const satisfies ErrorsOfSubject;
