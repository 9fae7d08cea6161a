import { APPLIES } from '../../model/configuration.ts';
import type { ErrorSection } from './description.ts';

/**
 * Errors in the input of a command or admin request: its options, arguments and files. "PAIR" means
 * two matching revisions in CHECK_NO_PAIR, and a source with its destination in PAIR_REVERSED. A
 * "held" auth change is one that could not be applied at the destination and waits for an operator.
 */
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
    what: "etcd-syncer's configuration file or a password file cannot be used.",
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
    action: 'Run the command again. It resumes where it stopped.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  RESYNC_NOT_NEEDED: {
    what: '`resync` found no reason to resynchronize the standby.',
    why: "There is no sign that the source was restored or recreated, or the standby has no checkpoint (etcd-syncer's progress record), so there is no earlier history to replace. The message says which.",
    action:
      "If nothing has been replicated yet, start `etcd-syncer run`. If `etcd-syncer status` shows `replicating` and nothing was restored, no action is needed. If you know that the source or the standby was restored or emptied, and the source's data should overwrite the standby's, add --force.",
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  CHECK_NO_CHECKPOINT: {
    what: "The destination has no checkpoint (etcd-syncer's progress record) for this source, so the revision to compare at is unknown.",
    why: 'Nothing has been replicated yet, --checkpoint-prefix differs from the one that `run` uses, or an endpoint belongs to another cluster.',
    action:
      'If nothing has been replicated yet, start `etcd-syncer run` first. Otherwise give `check` the same endpoints and --checkpoint-prefix as `run`.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  CHECK_NO_PAIR: {
    what: '`check` found no matching revisions at which to compare the source and the destination.',
    why: "`check` compares at the revision in the checkpoint, etcd-syncer's progress record at the destination. The message names one cause: (1) the first copy or a large transaction is only partly written; (2) one side has compacted the revision to compare at; (3) leases, users or roles differ, which may only be lag; (4) the source is ahead and the checkpoint has not advanced, which is normal for up to a minute if the newer writes are not among the replicated keys; (5) the destination was promoted, or in replica mode is not seeded yet.",
    action:
      'If the destination was promoted, use --snapshot to compare with a snapshot of the source. If the destination has compacted the revision of your --snapshot file, use a newer file. Otherwise wait until `etcd-syncer status` shows `replicating`, and run `check` again with a longer --wait.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  REPAIR_NOT_NOW: {
    what: 'The running etcd-syncer cannot carry out `check --repair` now.',
    why: 'It is busy with a snapshot or another repair, is a passive instance (a spare process under --ha), or replicates a different source. A destination that is promoted, or being promoted, is not repaired. The message says which.',
    action:
      "If it is busy, wait until `etcd-syncer status` shows `replicating`, and repeat the command. If it is passive, point --http-url to the active instance, which `status` names. If it replicates a different source, correct --source-endpoints, or point --http-url to the right process. After a promotion, do not retry: the destination's data is authoritative.",
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  AUTH_NOT_HELD: {
    what: 'There is no held change (one that was not applied at the destination) for that user or role.',
    why: 'It has already been resolved, manually or by a later change, or --data-dir is not the directory that `run` uses.',
    action:
      'List the held changes with `etcd-syncer auth held`, using the same --data-dir as `run`.',
    effect: 'stops',
    appliesTo: APPLIES.etcdMirror,
  },
  SAME_CLUSTER: {
    what: 'The source and the destination are the same cluster, or cannot be told apart.',
    why: 'Both sets of endpoints reach the same members, so every replicated write would loop back and undo newer ones. Two separate clusters also share a cluster ID if they were created with the same peer URLs and --initial-cluster-token. `run` tells such clusters apart by its learner (its non-voting membership in the source).',
    action:
      "If both reach the same cluster, correct --source-endpoints or --dest-endpoints. If they are separate clusters with the same ID, list the destination's members in --dest-endpoints, and not an `etcd grpc-proxy`. For `bootstrap`, recreate the standby with its own --initial-cluster-token.",
    effect: 'stops',
    appliesTo: APPLIES.etcdMirror,
  },
  PAIR_REVERSED: {
    what: 'Replication would form a loop: writes to the destination are replicated back to the source.',
    why: 'Another etcd-syncer replicates in the opposite direction, directly or through other clusters. Separate prefixes do not make this safe: leases and users still loop, which can delete the keys of live clients. It is also possible that the opposite direction was stopped without a promotion, and left its checkpoint (its progress record) at the source.',
    action:
      'Choose one direction and stop the other permanently. Then mark its checkpoint as ended, using the key in the message: `etcdctl --endpoints=$SOURCE put KEY \'ended\'`. If the destination is only a clone that shares its cluster ID with a cluster upstream of the source, pass --dest-is-clone. See "Several pairs" in docs/maintenance.md.',
    effect: 'stops',
    appliesTo: APPLIES.etcdMirror,
  },
  STATUS_UNREACHABLE: {
    what: 'The command could not reach a running etcd-syncer.',
    why: 'etcd-syncer is not running, or uses a different data directory and HTTP port.',
    action:
      'Check that the etcd-syncer service is running, for example with `systemctl status etcd-syncer`. On the same host, pass its --data-dir. From another host, use --http-url.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HTTP_REQUEST: {
    what: "etcd-syncer's HTTP port received an invalid request.",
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
      'If the file is unreadable, correct its path or permissions. Otherwise write a new token to it, for example from `openssl rand -hex 32`, and restrict access to the file.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HTTP_FORBIDDEN: {
    what: 'An admin request over HTTP is not allowed.',
    why: 'The running etcd-syncer has neither --http-token-file nor --http-client-ca-file, a web page of another origin sent the request, or the token would have been sent over plain HTTP although TLS is configured. The message says which.',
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
    action:
      'If the file is missing or not readable, correct its path or permissions. After an I/O error, check the disk that holds it (`dmesg`).',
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
    why: 'The file is truncated or has an inconsistent page, which the message names. The cause is a bad copy, a faulty disk or a corrupt database on the member that produced it. The file may also be the database of a running member that is still writing to it. No data from the damaged file was used.',
    action:
      'Copy the file again, or save a new one with `etcdctl snapshot save`. If the error repeats, take it from another member.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_WRITE: {
    what: 'A snapshot file cannot be written.',
    why: 'A file with this name already exists, or the disk is full or has failed. The message gives the cause.',
    action:
      'If the file exists, choose another name. Otherwise check the disk that holds it with `df -h` and `dmesg`, and free some space or repair it.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_OLD: {
    what: "A new standby cannot be created from this snapshot, because etcd-syncer's data directory is ahead of it.",
    why: 'The directory has been used since the snapshot was taken. `run` would resume from a later entry, and the new standby would miss the entries in between.',
    action:
      'Save a new snapshot of the source with `etcdctl snapshot save`, or use an empty --data-dir.',
    effect: 'stops',
    appliesTo: APPLIES.etcdMirror,
  },
  SNAPSHOT_FOREIGN: {
    what: 'A snapshot does not match the expected cluster or position.',
    why: "It comes from a cluster other than the source, or its raft index does not match what the source's leader reports. A command that was given the file exits. If the leader sent the snapshot, etcd-syncer rejects it and the leader sends another.",
    action:
      'If you supplied the file, save a snapshot of this source with `etcdctl snapshot save`, and use that. If the leader sent it, no action is needed.',
    effect: 'stops',
    appliesTo: APPLIES.etcdSource,
  },
  WAL_READ: {
    what: '`log dump --from-wal` cannot read the write-ahead log of an etcd member.',
    why: 'The directory is missing, has no .wal files or is not readable by this user, or the disk has failed. The message gives the cause.',
    action:
      "Point --from-wal to a member's data directory, or to the directory that holds its .wal files. If permission is denied, run the command as a user that can read them. After an I/O error, check that disk (`dmesg`).",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  WAL_DAMAGED: {
    what: "The etcd member's write-ahead log that `log dump --from-wal` was given is damaged.",
    why: 'A record is malformed or fails its checksum, or files or entries are missing from the sequence. The message names the file and offset. A torn write at the end of the last file does not count as damage.',
    action:
      "Do not copy WAL files between members. To read the same entries, run `etcd-syncer log dump --from-wal=DIR` on the data directory of another member of that cluster. Check the first member's disk (`dmesg`).",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
} as const satisfies ErrorSection;
