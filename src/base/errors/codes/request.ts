import { APPLIES } from '../../model/configuration.ts';
import { BACK_UP_DESTINATION } from './common-advice.ts';
import type { ErrorSection } from './description.ts';

/**
 * Errors in the input of a command or admin request: its options, arguments and files. "PAIR" means
 * two matching revisions in CHECK_NO_PAIR, and a source with its destination in PAIR_REVERSED.
 */
export const REQUEST_ERRORS = {
  CONFIG_INVALID: {
    what: 'An option is invalid.',
    why: 'An option is unknown, missing, has a wrong value or conflicts with another. The message names the flag, environment variable or line of the configuration file.',
    action:
      'Correct the option that the message names, and repeat the command. `etcd-syncer COMMAND --help` describes the options, and `etcd-syncer config` validates them without starting anything.',
    effect: 'stops',
    appliesTo: APPLIES.always,
    isUsage: true,
  },
  CONFIG_FILE: {
    what: "etcd-syncer's configuration file or a password file cannot be used.",
    why: 'The file is missing or unreadable, the configuration is not valid YAML, or the password is not a single line of UTF-8.',
    action:
      'Correct the path, permissions or contents of the file that the message names, and repeat the command.',
    effect: 'stops',
    appliesTo: APPLIES.always,
    isUsage: true,
  },
  OPTION_IGNORED: {
    what: 'An option is set but has no effect.',
    why: 'It does not apply to the chosen --source and --mode, or it depends on another option that is not set.',
    action:
      'Read the reason in the message. If you need the option, set the one that it depends on and restart etcd-syncer. If you do not, remove it; `etcd-syncer config` shows where it is set.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  SECRET_FILE_EXPOSED: {
    what: 'Every user of this host can read a file that contains a password, token or private key.',
    why: 'The permissions of the file and of its directories allow it.',
    action:
      "Run `chmod o-r FILE` on the file in the message, and make sure that etcd-syncer's user can still read it. In Kubernetes, set `defaultMode: 0440` on the volume instead.",
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  INTERRUPTED: {
    what: 'The command was interrupted before it finished.',
    why: 'Its question was not answered with the whole word "yes", it received SIGTERM or SIGINT, or the running etcd-syncer stopped, became passive or became unreachable during a promotion.',
    action:
      'Repeat the same command; `bootstrap` and `promote` resume where they stopped. If it was `promote`, the promotion may have continued: check the phase in `etcd-syncer status` first.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  RESYNC_NOT_NEEDED: {
    what: '`resync` changed nothing, because it found no reason to overwrite the standby.',
    why: "There is no sign that the primary was restored or recreated, or the standby has no checkpoint (etcd-syncer's progress record). The message says which.",
    action: `If nothing has been replicated yet, start \`etcd-syncer run\`, which fills the standby without a resync. If you know that either cluster was restored or emptied, and the primary's data should overwrite the standby's, ${BACK_UP_DESTINATION} and repeat \`resync\` with --force. If neither applies, no action is needed.`,
    actionIn: {
      archive:
        'Start the service, which reports a restored primary within a minute, and run `etcd-syncer status`. If you know that the primary was restored, repeat `resync` with --force.',
    },
    effect: 'stops',
    appliesTo: [...APPLIES.mirror, ...APPLIES.archiveOnly],
  },
  CHECK_NO_CHECKPOINT: {
    what: "`check` cannot compare, because the standby has no checkpoint (etcd-syncer's progress record) for this primary.",
    why: 'Nothing has been replicated yet, --checkpoint-prefix differs from the one that `run` uses, or an endpoint belongs to another cluster.',
    action:
      'Repeat `check` with the same endpoints and --checkpoint-prefix as `run`, best by passing the same --config. If nothing has been replicated yet, first start `etcd-syncer run`, and wait until `etcd-syncer status` says that the standby is keeping up.',
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  CHECK_NO_PAIR: {
    what: '`check` was inconclusive: it found no point at which the primary and the standby should hold the same data.',
    why: 'Usually replication is still in progress: the first copy or a large transaction is partly written, or recent changes have not arrived. It is also possible that one side has compacted the revision to compare at, or that replication has ended with a promotion. The message says which.',
    action:
      'Run `etcd-syncer status`. If the phase is `replicating`, repeat `check` with a longer --wait (90 s by default). If it is still catching up, wait for `replicating` first. If the standby was promoted, compare with a backup of the primary: `check --snapshot=FILE`. If you passed --snapshot and its revision is compacted, use a newer backup.',
    effect: 'stops',
    appliesTo: APPLIES.pair,
  },
  REPAIR_NOT_NOW: {
    what: 'The running etcd-syncer cannot carry out `check --repair` now.',
    why: 'That process is busy with a snapshot or another repair, is a passive instance (a spare process under --ha), or replicates a different primary, or the standby was promoted. The message says which.',
    action:
      "If the message says that it is busy, wait until `etcd-syncer status` shows the phase `replicating`. If it is not the active instance, point --http-url to the one that the message names. If it replicates a different primary, pass the --config of the right service. Then repeat `check --repair --yes`. If the standby is promoted or being promoted, do not retry: a repair would undo clients' writes.",
    effect: 'stops',
    appliesTo: APPLIES.mirror,
  },
  SAME_CLUSTER: {
    what: 'The source and the destination are the same cluster, or cannot be told apart.',
    why: '--source-endpoints and --dest-endpoints reach the same members, or two separate clusters have the same cluster ID because they were created with the same peer URLs and --initial-cluster-token.',
    action: `Run \`etcdctl lease grant 60\` against --dest-endpoints, then \`etcdctl lease timetolive ID\` against --source-endpoints. If the source shows that lease with a remaining TTL, they are one cluster: correct the wrong option. If not, they are separate, but have the same cluster ID. In that case, if \`run\` failed and --dest-endpoints names an \`etcd grpc-proxy\`, which hides the member list that tells them apart, list the members instead. Otherwise, ${BACK_UP_DESTINATION} if it has data, and recreate it with its own --initial-cluster-token. Then repeat the command.`,
    effect: 'stops',
    appliesTo: APPLIES.etcdMirror,
  },
  PAIR_REVERSED: {
    what: 'Replication would form a loop: writes to the destination are replicated back to the source.',
    why: 'Another etcd-syncer replicates in the opposite direction, directly or through other clusters, or did so and was stopped without a promotion. Separate prefixes do not make a loop safe: it can delete the leased keys of live clients.',
    action:
      "Find out whether an etcd-syncer replicates in the opposite direction: `etcd-syncer config` shows the endpoints on each host where it is installed. If that is the direction you want, disable this one. If not, disable the other one, run `etcdctl put KEY ended` at this one's source with the key in the message, and start this one again. If there is no loop, and the destination merely shares its cluster ID with a cluster upstream of the source, restart with --dest-is-clone (docs/2-set-up/mirror-mode.md#several-pairs).",
    effect: 'stops',
    appliesTo: APPLIES.etcdMirror,
  },
  STATUS_UNREACHABLE: {
    what: 'The command could not reach a running etcd-syncer.',
    why: 'etcd-syncer is not running, or the command looked for it at the wrong data directory or HTTP address.',
    action:
      "Run `systemctl status 'etcd-syncer*'`, or check the pod. If the service is down, read the last error in its log and start it. If it is running on this host, repeat the command as root or the service's user, with the service's --config or --data-dir. If it is on another host, pass --http-url with the address from its --http-listen.",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HTTP_REQUEST: {
    what: "A request to etcd-syncer's HTTP port was not understood.",
    why: "The command and the running process are different versions, --http-url points to another service, or the request's path, method or body is wrong.",
    action:
      "Compare `etcd-syncer --version` with `version` in `etcd-syncer status --json`. If they differ, repeat the command with the service's version. If `status` fails too, correct --http-url. If you sent the request yourself, check it against docs/reference/api.md.",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HTTP_TOKEN: {
    what: '--http-token-file does not contain a valid token.',
    why: 'The file is unreadable, or is not a single line of 16 to 4,096 printable ASCII characters.',
    action:
      "If the message quotes a system error, correct the file's path or permissions. If the contents are invalid, write a new token with `openssl rand -hex 32 > FILE`, and give the same token to every instance and remote command. Then repeat the command.",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HTTP_FORBIDDEN: {
    what: 'A request over HTTP, such as that of `promote`, is not allowed.',
    why: 'The running etcd-syncer has neither --http-token-file nor --http-client-ca-file, a web page of another origin sent the request, a loopback port was called by a foreign host name, or the token would have been sent over plain HTTP although TLS is configured. The message says which.',
    action:
      "Repeat the command on etcd-syncer's host, as root or the service's user, with its --data-dir and without --http-url: that needs no token. If you need remote access, restart the service with --http-token-file or --http-client-ca-file. If the message mentions plain HTTP, use https:// in --http-url and --instance-url. If it mentions the Host header, call the port as 127.0.0.1 or localhost.",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HTTP_UNAUTHORISED: {
    what: 'An admin request over HTTP was not authenticated.',
    why: "The request had neither the running etcd-syncer's token nor a client certificate signed by its --http-client-ca-file.",
    action:
      "Repeat the command with --http-token-file set to a copy of the service's token file. If the service uses client certificates, pass --http-client-cert-file and --http-client-key-file instead. If you have neither, run the command on the service's host with its --data-dir and without --http-url, which needs no credentials.",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_READ: {
    what: 'A snapshot file cannot be read.',
    why: 'The file is missing or not readable by this user, or the disk has failed. The message gives the cause.',
    action:
      'If the message says that the file is missing or not readable, correct its path or permissions. If it reports an I/O error, check the disk (`dmesg`) and use another copy. If --data-dir contains no snapshot, save one with `etcdctl snapshot save`. Then repeat the command.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_NOT_BBOLT: {
    what: 'The file that was given as a snapshot is not an etcd database.',
    why: 'It is another kind of file, is packed or encrypted in a form that etcd-syncer does not read, holds several databases or is too large, or its first pages are damaged.',
    action:
      'Check the file in the message with `file FILE`, and unpack or decrypt it as the message says. If it is the wrong file, repeat the command with one from `etcdctl snapshot save`, or with `member/snap/db` of a stopped member.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_HASH: {
    what: 'The checksum at the end of a snapshot file is wrong.',
    why: 'The file was modified or truncated after `etcdctl snapshot save` wrote it.',
    action:
      'Copy the file again from its origin, and repeat the command. If the original fails too, save a new one with `etcdctl snapshot save`.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_DAMAGED: {
    what: 'A snapshot file is damaged.',
    why: 'The file was copied incompletely or from a running member, a disk is faulty, or the member that produced it has a corrupt database. No data from the file was used.',
    action:
      "If the message says what to do, do that. Otherwise save a new snapshot with `etcdctl snapshot save`, or copy the file again, and repeat the command. If the new file is damaged too, take the snapshot from another member, and check the first member's disk (`dmesg`).",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_WRITE: {
    what: 'A snapshot file cannot be written.',
    why: 'A file with this name already exists, or the disk is full or has failed. The message gives the cause.',
    action:
      'If the message says that the file exists, choose another name. For any other cause, check the disk of the path in the message: free some space if it is full (`df -h`), or repair it if it has failed (`dmesg`). Then repeat the command. A running service tries again by itself.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  SNAPSHOT_OLD: {
    what: "`bootstrap` cannot create a new standby from this snapshot, because etcd-syncer's data directory is newer.",
    why: 'The directory has been used since the snapshot was taken. `run` would resume from a later entry, and the new standby would miss the entries in between.',
    action:
      'Save a new snapshot of the primary with `etcdctl snapshot save`, and repeat `bootstrap` with it. If you must use the old snapshot, give `bootstrap` and then `run` an empty --data-dir.',
    effect: 'stops',
    appliesTo: APPLIES.etcdMirror,
  },
  SNAPSHOT_FOREIGN: {
    what: 'A snapshot does not belong to the primary, or is not at the expected raft index.',
    why: "The file comes from another cluster, or the primary's leader did not confirm the index of a snapshot that it sent.",
    action:
      'If you supplied the file, save a snapshot of this primary with `etcdctl snapshot save`, and repeat the command with it. If a running etcd-syncer logged this, no action is needed: it rejects the snapshot, and the leader sends another.',
    effect: 'stops',
    effectText:
      'a command that was given the file exits with code 3. If the leader sent the snapshot, `run` continues and waits for another',
    appliesTo: APPLIES.etcdSource,
  },
  WAL_READ: {
    what: 'A command cannot read the write-ahead log of an etcd member that it was given as --from-wal.',
    why: 'The directory is missing, has no .wal files or is not readable by this user, or the disk has failed. The message gives the cause.',
    action:
      "If the message says that the directory or its .wal files are missing, point --from-wal to an etcd member's data directory. If permission is denied, repeat the command as the user that runs etcd. If it reports an I/O error, check that disk (`dmesg`). Replication is not affected.",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  WAL_DAMAGED: {
    what: "`log dump` or `restore` found damage in the etcd member's write-ahead log that it was given as --from-wal.",
    why: 'A record is malformed or fails its checksum, or files or entries are missing. The message names the file and offset. Replication does not read these files. `restore` has still written a snapshot of the data before the damage.',
    action:
      'To see the same entries, repeat the command on another member of that cluster. `history`, `undo` and `restore` can still use this WAL up to the damage, and its later files with a --snapshot that was taken since they began. Check the disk of the member with the damaged log (`dmesg`): that member may fail at its next restart, and would have to be replaced. Never copy WAL files between members. See docs/4-recover/etcd-does-not-start.md.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
} as const satisfies ErrorSection;
