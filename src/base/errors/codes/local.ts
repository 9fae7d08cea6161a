import { APPLIES } from '../../model/configuration.ts';
import type { ErrorSection } from './description.ts';

const FIX_DISK =
  'Run `df -h` on --data-dir. If the disk is full, enlarge it or free space outside that directory. If it is not full, look for disk errors in `dmesg`, and repair the disk. Replication resumes by itself once a full disk has space. If etcd-syncer has exited, restart it: it resumes where it stopped.';

const REBUILD =
  'Check whether the primary is up. If it is down, keep --data-dir; to fail over, follow docs/4-recover/failover.md. If it is up, stop the service, check the disk (`dmesg`), move the contents of --data-dir aside except for `timelines`, and start etcd-syncer. With --source=raft (the default), start it with --join, which can stay set afterwards. The standby keeps its data, and only differences are written.';
const REBUILD_ARCHIVE =
  'Stop the service, check the disk (`dmesg`), run `etcd-syncer reset`, and start the service again. The history and the archive are kept, and continue after a gap.';
const REBUILD_REPLICA =
  'Check whether the primary is up. If it is down, keep --data-dir, stop the service, and fail over with `etcd-syncer promote --accept-loss --standby-only`. If it is up, stop the service, check the disk (`dmesg`), run `etcd-syncer reset`, and start the service again. Do not remove its learner, which shows whether the clusters have swapped roles. Every member of the standby then receives a new snapshot.';

/**
 * Errors of this process, its host, data directory and ports, and of other instances under --ha.
 *
 * STATE_* codes concern the data directory's copy of the source's data.
 */
export const LOCAL_ERRORS = {
  DATA_DIR: {
    what: "etcd-syncer's data directory (--data-dir) cannot be used.",
    why: 'The directory cannot be created, read or written, contains files that etcd-syncer did not write, or lacks data that the command needs. The message says which.',
    action:
      "If the message quotes a system error, fix the directory's owner, permissions (`ls -ld`) or free space (`df -h`). If it reports unrelated files, choose an empty directory; `run` may then fetch a full snapshot of the primary. If it reports missing data, pass the --data-dir that `run` used. Then repeat the command. If that directory is lost and you must fail over, use `etcd-syncer promote --accept-loss --standby-only`.",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  DISK_SPACE: {
    what: "The disk of etcd-syncer's data directory may be too small for its log, its history or a snapshot of the primary.",
    why: "`preflight` found less space than the primary's database and write rate call for. Or `run` found less than a promotion needs. The message gives the free and the required space.",
    action:
      'Enlarge the volume of --data-dir to the size that `etcd-syncer preflight` gives; docs/2-set-up/sizing.md explains that figure. If most of it is for writes, you can lower --log-max-size instead, together with any --history-retention.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  DISK_SLOW: {
    what: "fsync is slow on the disk of etcd-syncer's data directory.",
    why: 'The disk is slow or busy. etcd-syncer waits for fsync before it acknowledges entries, so replication may lag.',
    action:
      "Check the disk's load with `iostat -x 1`. If other processes keep it busy, move them. If the disk itself is slow, stop etcd-syncer, move --data-dir to an SSD, and start it again.",
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  LOG_LOCKED: {
    what: "etcd-syncer's data directory (--data-dir) is in use by another etcd-syncer process.",
    why: 'The service is already running, or another command, such as `bootstrap`, has not finished.',
    action:
      'Find the other process with `pgrep -af etcd-syncer`. If it is the service and you started a second `run` by mistake, no action is needed. If your command needs this directory, stop the other process first. If the two replicate different clusters, give each its own --data-dir.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  LOG_DAMAGED: {
    what: "etcd-syncer's log of received entries in --data-dir is damaged.",
    why: 'The disk lost or changed data in the file that the message names.',
    action: REBUILD,
    actionIn: {
      archive: REBUILD_ARCHIVE,
      replica: REBUILD_REPLICA,
    },
    effect: 'stops',
    appliesTo: APPLIES.etcdSource,
  },
  LOG_WRITE: {
    what: 'etcd-syncer cannot write its log of received entries in --data-dir.',
    why: 'The disk that holds --data-dir is full or has failed. The message quotes the error.',
    action: FIX_DISK,
    effect: 'stops',
    appliesTo: APPLIES.etcdSource,
  },
  LOG_FORMAT: {
    what: 'This version of etcd-syncer cannot read the log of received entries in --data-dir.',
    why: 'etcd-syncer was downgraded or upgraded to a version with another log format, or did not write the file in the message.',
    action:
      'If you have just changed etcd-syncer\'s version, go back to the previous one. To stay on this version, make sure that the primary is up, and start with an empty --data-dir as in "Rebuild the data directory" in docs/4-recover/troubleshooting.md.',
    effect: 'stops',
    appliesTo: APPLIES.etcdSource,
  },
  LOG_FULL: {
    what: "etcd-syncer's log of received entries has reached its size limit, so it accepts no new entries from the primary.",
    why: 'The standby is slow, down or in a rehearsal, so entries have accumulated in --data-dir. A failover now would lose the writes that are still only at the primary.',
    action:
      'End any rehearsal with `etcd-syncer rehearse --end`. Otherwise, run `etcdctl --endpoints=DESTINATION endpoint health`, and get the standby working again. Leave etcd-syncer running: it resumes by itself. If the outage will last and the disk of --data-dir has room, restart etcd-syncer with a higher --log-max-size.',
    actionIn: {
      replica:
        "Find the standby's members that are down or behind in `etcd-syncer status`, and get a majority working again. Leave etcd-syncer running: it resumes by itself. If the outage will last, enlarge the disk of --data-dir or, if it has room, restart etcd-syncer with a higher --log-max-size.",
    },
    effect: 'retried',
    appliesTo: APPLIES.etcdSource,
  },
  STATE_WRITE: {
    what: "etcd-syncer cannot write its copy of the primary's data in --data-dir.",
    why: 'The disk that holds --data-dir is full or has failed. The message quotes the error.',
    action: FIX_DISK,
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  STATE_DAMAGED: {
    what: "etcd-syncer's copy of the primary's data in --data-dir is damaged.",
    why: 'The disk lost or changed data, or a file was truncated. The message says what cannot be read.',
    action: REBUILD,
    actionIn: {
      archive: REBUILD_ARCHIVE,
      replica: REBUILD_REPLICA,
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  STATE_FORMAT: {
    what: "etcd-syncer's copy of the primary's data in --data-dir was written by another version, or with another --source.",
    why: "etcd-syncer's version or --source has changed since the directory was last used. The message says which.",
    action:
      'If the message names a format version, go back to the etcd-syncer version that ran before. If it names --source, restart with the value that the directory was written with. To keep the new version or --source, make sure that the primary is up, and start with an empty --data-dir as in "Rebuild the data directory" in docs/4-recover/troubleshooting.md.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  STATE_BEHIND_CHECKPOINT: {
    what: "etcd-syncer's data directory is older than the standby's data, and the log entries in between are gone.",
    why: '--data-dir, or part of it, was restored from an older copy.',
    action:
      'Check whether the primary is up. If it is down, keep --data-dir; to fail over, use `etcd-syncer promote --accept-loss --standby-only`. If it is up, stop the service, move the contents of --data-dir aside except for `timelines`, and start etcd-syncer with --join. The standby keeps its data. If you cannot use --join, first remove etcd-syncer from the primary (`etcdctl member remove ID`), and add it again with --learner and the same peer URL.',
    effect: 'stops',
    appliesTo: ['raft'],
  },
  HISTORY_SUPERSEDED: {
    what: "etcd-syncer's data directory is out of date, because `etcd-syncer resync` was run, or `etcd-syncer adopt` at another instance, or the clusters have changed roles since it was used.",
    why: "An operator chose to overwrite the standby with the primary's current data, typically after the primary was restored from a backup. The directory still holds the data from before.",
    action:
      'If the message names `etcd-syncer reset`, run that while the instance is stopped. Otherwise, if `run` reported this, no action is needed: it empties its directory and resynchronizes by itself. If `promote` or `bootstrap` failed with it and the primary is up, start `run` and wait until `etcd-syncer status` says that the standby is keeping up; then repeat `promote` (`bootstrap` is no longer needed). If the primary is lost, do not start `run`: use `etcd-syncer promote --accept-loss --standby-only`.',
    actionIn: {
      replica: 'Run `etcd-syncer reset` at this instance, and start it again.',
    },
    effect: 'reported',
    effectText: '`run` reports it and continues',
    exception:
      "`promote`, `bootstrap --snapshot` and a replica's `run` exit with code 3, and leave the directory unchanged",
    appliesTo: APPLIES.pair,
  },
  PASSIVE_BEHIND: {
    what: 'A passive instance (a spare etcd-syncer process under --ha) needs entries that the active instance no longer has.',
    why: 'The passive instance is new or was down for a long time, or the active instance has since received a snapshot from the primary. The standby cluster is not affected.',
    action:
      "No action is needed: the passive instance copies the active one's data by itself. If PASSIVE_COLD or PASSIVE_WAITING follows, check that both instances have free space in --data-dir (`df -h`).",
    effect: 'retried',
    appliesTo: ['raft'],
  },
  PASSIVE_COLD: {
    what: 'A passive instance (a spare etcd-syncer process under --ha) cannot load data from the active instance.',
    why: "The passive instance lacks the disk space for a copy of the data, cannot read the copy's format during an upgrade, or the active instance has failed. The message says which. The passive instance can still take over, but more slowly, because it may first fetch a snapshot from the primary.",
    action:
      "If the message mentions disk space, free some in the passive instance's --data-dir. If it mentions a format version, finish upgrading all instances. For any other cause, look for errors in `etcd-syncer status` on the active instance. The passive instance retries by itself.",
    effect: 'retried',
    appliesTo: APPLIES.learnerPair,
  },
  INSTANCE_OTHER_CLUSTERS: {
    what: 'Another etcd-syncer under --ha replicates between different clusters, so this instance takes no data from it.',
    why: "Two pairs of clusters share admin credentials, and an instance's address has passed from one pair to the other, or an --instance-url is wrong.",
    action:
      'Run `etcd-syncer status` on the instance in the message. Give every instance an --instance-url that no other pair uses, and each pair its own --http-token-file.',
    effect: 'retried',
    appliesTo: APPLIES.learnerPair,
  },
  PASSIVE_WAITING: {
    what: 'A passive instance (a spare etcd-syncer process under --ha) cannot get data from the active instance at the moment.',
    why: 'The active instance is busy after a takeover, is writing a snapshot to the standby, lacks the disk space to copy its data, or is shutting down. If the message says "not active", the request reached another passive instance.',
    action:
      "If the message mentions disk space, free some in the active instance's --data-dir. For any other cause, wait: the passive instance retries by itself. If the error still repeats once `etcd-syncer status` on the active instance says that the standby is keeping up, make sure that each --instance-url reaches its own instance, and not a load balancer.",
    effect: 'retried',
    appliesTo: APPLIES.pair,
  },
  PASSIVE_STREAM: {
    what: 'A passive instance (a spare etcd-syncer process under --ha) received invalid data from the active instance.',
    why: 'The instances run different versions, or a proxy between them alters the stream.',
    action:
      "Compare `etcd-syncer --version` on all instances. If the versions differ, install the same one everywhere and restart the instances that changed. If they match, let the instances reach each other's --instance-url without a proxy. The passive instance retries by itself.",
    effect: 'retried',
    appliesTo: APPLIES.learnerPair,
  },
  LISTEN_FAILED: {
    what: 'etcd-syncer cannot open its peer port, on which etcd members connect to it.',
    why: 'The address is already in use, or does not belong to this host.',
    action:
      'If the message says that the address is in use, find the process with `ss -ltnp`. If that is an etcd member or a working etcd-syncer, leave it running, and choose another port in both --listen-peer-urls and --initial-advertise-peer-urls. If the address does not belong to this host, correct --listen-peer-urls. Then start etcd-syncer again.',
    actionIn: {
      replica:
        'If the message says that the address is in use, find the process with `ss -ltnp`, and stop it only if it should not be running. If the address is wrong, correct --listen-peer-urls or --standby-listen-peer-urls, whichever has it. Then start etcd-syncer again.',
    },
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  PEER_PORT_PLAIN: {
    what: "etcd-syncer's peer port does not use TLS, although peer certificates are configured.",
    why: 'Every URL in --listen-peer-urls starts with http://, so the port accepts messages from any client without authentication.',
    action:
      'If a proxy in front of etcd-syncer terminates TLS, no action is needed. If there is none, use https:// in --listen-peer-urls and --initial-advertise-peer-urls, and set --peer-cert-file, --peer-key-file and --peer-trusted-ca-file. If `etcdctl member list` at the primary already shows etcd-syncer with an http:// URL, stop the service and remove that member; never use `member update`, which can make it a voter. Then start etcd-syncer with --join and --source-endpoints.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  HTTP_LISTEN: {
    what: 'etcd-syncer cannot open its HTTP port for health and metrics, or a port of the gateway.',
    why: 'The address is already in use, or does not belong to this host.',
    action:
      'If the message says that the address is in use, find the process with `ss -ltnp`, and either stop it or choose another port with --http-listen. If the address does not belong to this host, correct --http-listen. For a gateway, the options are --listen-addr and --metrics-addr. Then start etcd-syncer again.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  TLS_FILES: {
    what: "One of etcd-syncer's certificate, key or CA files cannot be used.",
    why: 'A file is missing, unreadable or not PEM, or the key does not match the certificate.',
    action:
      'Fix the file that the message names. If the error occurred at startup, etcd-syncer has exited: start it again. If the primary is lost together with its files, fail over with `etcd-syncer promote --accept-loss --standby-only`, which needs none of them. If etcd-syncer was already running, it still uses the last valid files and loads the new one by itself; do not restart it before the file is fixed.',
    effect: 'reported',
    effectText: 'a running etcd-syncer reports it and continues with the last valid files',
    exception: 'at startup, the command exits with code 3',
    appliesTo: APPLIES.always,
  },
  TLS_ENDS_SOON: {
    what: 'A certificate expires within 30 days.',
    why: "The certificate has not been renewed yet. The message says whether it is etcd-syncer's or a server's. Connections that depend on it will fail once it expires.",
    action:
      'If `init` made the certificate that the message names, run `etcd-syncer init --renew --config=FILE --source-pki=DIR --dest-pki=DIR`, with the folders of the CAs. Otherwise renew it, and replace its file. Neither etcd-syncer nor etcd needs a restart.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  TLS_PEER_REFUSED: {
    what: "etcd-syncer's peer port rejected a client whose certificate is missing, untrusted or not allowed.",
    why: 'The client is not an etcd member, its CA is not in --peer-trusted-ca-file, or its name is not allowed by --peer-cert-allowed-cn or --peer-cert-allowed-hostname. The message gives the reason.',
    action:
      "Compare the client's address, which etcd-syncer logs if it is known, with `etcdctl member list`. If the client is not a member, block it at the firewall. If it is a member with an untrusted CA, add the CA to --peer-trusted-ca-file; no restart is needed. If its name is not allowed, add the name to --peer-cert-allowed-cn or --peer-cert-allowed-hostname, and restart etcd-syncer.",
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  TLS_PEER_CERTIFICATE: {
    what: "The primary's members will reject etcd-syncer's peer certificate when they connect to it.",
    why: "The certificate lacks the serverAuth key usage, has a key type that the members' cipher suites exclude, or does not name the host of etcd-syncer's peer URL. Replication works for now, but stalls as soon as the primary has to send a snapshot.",
    action:
      'Reissue --peer-cert-file with serverAuth and clientAuth, and the key type that the members have. Its alternative names must include the host in --initial-advertise-peer-urls, and the address that members see etcd-syncer connect from. etcd-syncer reloads the file without a restart.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  REPLICATION_STALLED: {
    what: 'The primary is ahead, and the standby has made no progress for 20 s (2 min during a snapshot).',
    why: 'Either the changes do not arrive from the primary, or the standby does not confirm them. The message says which, and names the last error.',
    action:
      'Take the latest other error code from `etcd-syncer status`, and follow `etcd-syncer explain CODE`. If there is none, test both sides with `etcd-syncer preflight`, which also finds an MTU black hole (at ZooKeeper, only with --source-client-endpoints). Leave etcd-syncer running: it resumes by itself once the cause is fixed. A failover now would lose the missing changes.',
    effect: 'reported',
    appliesTo: APPLIES.pair,
  },
  INTERNAL: {
    what: 'An internal error occurred in etcd-syncer.',
    why: "This is a bug. The message and etcd-syncer's log have the details.",
    action:
      "Save etcd-syncer's log. If the service has exited, start it again: replication resumes where it stopped. If another command failed, repeat it. Report the bug with the log and `etcd-syncer --version`.",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
} as const satisfies ErrorSection;
