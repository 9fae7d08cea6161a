import { APPLIES } from '../../model/configuration.ts';
import type { ErrorSection } from './description.ts';

/** Errors in the input of a command or admin request: its options, arguments and files. */
export const REQUEST_ERRORS = {
  CONFIG_INVALID: {
    what: 'An option is invalid.',
    why: 'The message names the flag, environment variable or line of the configuration file that is wrong.',
    action:
      'Correct the option. `etcd-syncer run --help` describes the options, and `etcd-syncer config` shows where each value comes from.',
    effect: 'stops',
    appliesTo: APPLIES.always,
    isUsage: true,
  },
  CONFIG_FILE: {
    what: 'The configuration file or a password file cannot be used.',
    why: 'The file is missing or unreadable, the configuration is not valid YAML, or the password is not a single line of UTF-8.',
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
      'Run `chmod o-r FILE`, and make sure that the user that runs etcd-syncer can still read it. In Kubernetes, set `defaultMode: 0440` on the volume.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  INTERRUPTED: {
    what: 'The command was interrupted before it finished.',
    why: 'It received SIGTERM or SIGINT.',
    action: 'Run it again. It resumes where it stopped.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  RESYNC_NOT_NEEDED: {
    what: '`resync` found no reason to resynchronize the standby.',
    why: "There is no sign that the source's history differs from the standby's, or an earlier `resync` is still pending.",
    action:
      'Check `etcd-syncer status`. If you know that the source or the standby was restored, add --force. The standby is then compared with the source, and only differences are written.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  CHECK_NO_CHECKPOINT: {
    what: 'The destination has no checkpoint for this source, so the revision to compare at is unknown.',
    why: 'Nothing has been replicated yet, --checkpoint-prefix differs from the one that `run` uses, or an endpoint belongs to another cluster.',
    action: 'Correct the endpoints and --checkpoint-prefix, or start `etcd-syncer run` first.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  CHECK_NO_PAIR: {
    what: '`check` found no matching revisions at which to compare the source and the destination.',
    why: 'The message gives one of these causes. A snapshot or a large transaction is only partly written. The source has compacted the revision of the checkpoint, or the destination has compacted the revision that matches the snapshot. Leases, users or roles differ, which may only be lag: they have no revisions, and the destination did not catch up in time. Nothing differs, but the checkpoint does not advance although the source has newer writes. The destination was promoted, and clients write to it.',
    action:
      'Let `etcd-syncer run` catch up and check again, or increase --wait. When there is nothing to write, the checkpoint advances only every 1,000 entries or once a minute. After a promotion, use --snapshot to compare with a snapshot of the source.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  REPAIR_NOT_NOW: {
    what: 'The running etcd-syncer cannot repair the destination now.',
    why: 'It is a passive instance, replicates a different source, or is busy with a snapshot, a promotion or another repair. The message says which.',
    action:
      'Wait until the phase is `replicating`, and try again. With --ha, point --http-url to the active instance, which `etcd-syncer status` names.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  AUTH_NOT_HELD: {
    what: 'There is no held change for that user or role.',
    why: 'It has already been resolved, manually or by a later change, or --data-dir is not the directory that `run` uses.',
    action: 'List the held changes with `etcd-syncer auth held`.',
    effect: 'stops',
    appliesTo: APPLIES.etcdMirror,
  },
  SAME_CLUSTER: {
    what: 'The source and the destination are the same cluster, or cannot be told apart.',
    why: 'Both sets of endpoints reach the same members, so every replicated write would loop back and undo newer ones. Two separate clusters also share a cluster ID if they were created with the same peer URLs and --initial-cluster-token.',
    action:
      'Correct --source-endpoints or --dest-endpoints. If they are separate clusters with the same ID, `run` tells them apart by its learner, provided that --dest-endpoints lists the members and not an `etcd grpc-proxy`. For `bootstrap`, recreate the standby with its own --initial-cluster-token.',
    effect: 'stops',
    appliesTo: APPLIES.etcdMirror,
  },
  PAIR_REVERSED: {
    what: 'Replication would form a loop: writes to the destination are replicated back to the source.',
    why: 'Another etcd-syncer replicates in the opposite direction, directly or through other clusters. Separate prefixes do not make this safe: leases and users still loop, which can delete the keys of live clients. It is also possible that the opposite direction was stopped without a promotion, and left its checkpoint at the source.',
    action:
      'Choose one direction and stop the other permanently. Then mark its checkpoint as ended, using the key in the message: `etcdctl --endpoints=$SOURCE put KEY \'ended\'`. If the destination is only a clone that shares its cluster ID with a cluster upstream of the source, pass --dest-is-clone. See "Several pairs" in docs/maintenance.md.',
    effect: 'stops',
    appliesTo: APPLIES.etcdMirror,
  },
  STATUS_UNREACHABLE: {
    what: 'The command could not reach a running etcd-syncer.',
    why: 'etcd-syncer is not running, or uses a different data directory and HTTP port.',
    action:
      'Check that it is running. On the same host, pass its --data-dir. From another host, use --http-url.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HTTP_REQUEST: {
    what: 'The HTTP port received an invalid request.',
    why: 'The path, method or body is not recognized. Most likely the command and the running process are different versions.',
    action:
      'Compare `etcd-syncer --version` with the version in `etcd-syncer status --json`, and use the same version for both.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HTTP_TOKEN: {
    what: '--http-token-file does not contain a valid token.',
    why: 'The file is unreadable, or is not a single line of 16 to 4,096 printable ASCII characters.',
    action:
      'Generate a token, for example with `openssl rand -hex 32`, and restrict access to the file.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HTTP_FORBIDDEN: {
    what: 'An admin request over HTTP is not allowed.',
    why: 'The running etcd-syncer has neither --http-token-file nor --http-client-ca-file, a web page of another origin sent the request, or the token would have been sent over plain HTTP although TLS is configured.',
    action:
      'Run the command on the same host as etcd-syncer, as root or the user that runs it, with its --data-dir and without --http-url: that needs no token. For remote access, start etcd-syncer with --http-token-file or --http-client-ca-file. With TLS, use https in --http-url and --instance-url.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HTTP_UNAUTHORISED: {
    what: 'An admin request over HTTP was not authenticated.',
    why: "The request had neither the running etcd-syncer's token nor a client certificate signed by its --http-client-ca-file.",
    action:
      'Pass the same --http-token-file as the running process, or --http-client-cert-file and --http-client-key-file. On the same host, use its --data-dir instead of --http-url: that needs no credentials.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_READ: {
    what: 'A snapshot file cannot be read.',
    why: 'The file is missing or not readable by this user, or the disk has failed. The message gives the cause.',
    action: 'Correct the path or the permissions of the file.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_NOT_BBOLT: {
    what: 'The file is not an etcd database.',
    why: 'It does not start with valid pages of bbolt, the format of etcd databases and snapshots.',
    action:
      'Use a file from `etcdctl snapshot save`, a snapshot received from a member, or `member/snap/db` of a stopped member.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_HASH: {
    what: 'The checksum at the end of a snapshot file is wrong.',
    why: 'The file was modified or truncated after `etcdctl snapshot save` wrote it.',
    action: 'Copy the file again, or save a new snapshot.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_DAMAGED: {
    what: 'A snapshot file is damaged.',
    why: 'The file is truncated or has an inconsistent page, which the message names. The cause is a bad copy, a faulty disk or a corrupt database on the member that produced it. The file may also be the database of a running member that is still writing to it.',
    action:
      'Copy or save the snapshot again. If the error repeats, take it from another member. No data from the damaged file was used.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_WRITE: {
    what: 'A snapshot file cannot be written.',
    why: 'A file with this name already exists, or the disk is full or has failed. The message gives the cause.',
    action: 'Choose another file name, or free some space.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_OLD: {
    what: 'A new standby cannot be created from this snapshot, because the data directory is ahead of it.',
    why: 'The directory has been used since the snapshot was taken. `run` would resume from a later entry, and the new standby would miss the entries in between.',
    action: 'Save a new snapshot of the source, or use an empty --data-dir.',
    effect: 'stops',
    appliesTo: APPLIES.etcdMirror,
  },
  SNAPSHOT_FOREIGN: {
    what: 'A snapshot does not match the expected cluster or position.',
    why: 'It comes from a cluster other than the source, or its raft index does not match what the leader reports.',
    action:
      'Use a snapshot of this source. If the leader sent the snapshot, no action is needed: it is rejected, and the leader sends another.',
    effect: 'stops',
    appliesTo: APPLIES.etcdSource,
  },
  WAL_READ: {
    what: "A member's write-ahead log cannot be read.",
    why: 'The directory is missing, has no .wal files or is not readable by this user, or the disk has failed. The message gives the cause.',
    action:
      "Point --from-wal to a member's data directory, or to the directory that holds its .wal files.",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  WAL_DAMAGED: {
    what: "A member's write-ahead log is damaged.",
    why: 'A record is malformed or fails its checksum, or files or entries are missing from the sequence. The message names the file and offset. A torn write at the end of the last file does not count as damage.',
    action:
      "Check that member's disk, and use the log of another member, which holds the same entries.",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
} as const satisfies ErrorSection;
