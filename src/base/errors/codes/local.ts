import { APPLIES } from '../../model/configuration.ts';
import type { ErrorSection } from './description.ts';

const EMPTY_DATA_DIR =
  'Check the disk of --data-dir (`dmesg`). If the source is down, keep the directory and see docs/failover.md. Otherwise empty --data-dir and restart etcd-syncer. The destination keeps its data, and only differences are written.';

/**
 * Errors of this process, its host, data directory and ports, and of other instances under --ha.
 *
 * Published codes never change, so some names mislead. The four STANDBY_* codes here concern a
 * passive instance, one that waits to replace the active one: it is too far behind (BEHIND), cannot
 * load data (COLD), cannot be served now for any of several reasons (EARLY), or received invalid
 * data (STREAM). In the texts, "the standby" is always the destination cluster.
 *
 * The "state" is the data directory's copy of the source's data. The "checkpoint" is the key at the
 * destination that records the last entry written. An entry is "ambiguous" if members of the source
 * may have applied it differently (see ENTRY_AMBIGUOUS).
 */
export const LOCAL_ERRORS = {
  DATA_DIR: {
    what: "etcd-syncer's data directory (--data-dir) cannot be used.",
    why: 'It cannot be created, read or written, contains files that etcd-syncer did not write, or lacks data that the command needs. The message says which. With a new directory, `run` may have to fetch a full snapshot of the source.',
    action:
      'If the message quotes a system error, check the owner and permissions of --data-dir with `ls -ld`, and its free space with `df -h`. If the directory holds unrelated files, choose an empty one. If it lacks data, pass the directory that `run` used: `promote` and `leave` need it.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  DISK_SPACE: {
    what: "The disk of etcd-syncer's data directory may be too small for its log or for a snapshot of the source.",
    why: "The free space is less than --log-max-size, or less than twice the size of the source's database. A snapshot needs twice its size, because it stays on disk while etcd-syncer builds its own copy of the data from it.",
    action:
      'Give --data-dir more space. If only the log does not fit, you can lower --log-max-size instead.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  DISK_SLOW: {
    what: "fsync is slow on the disk of etcd-syncer's data directory.",
    why: 'The disk is slow or busy. etcd-syncer acknowledges entries only after they are on disk, so replication slows down.',
    action: 'Put --data-dir on an SSD that has no other writers.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  LOG_LOCKED: {
    what: "etcd-syncer's data directory is in use.",
    why: 'Another etcd-syncer process holds its lock.',
    action:
      'Find the other process with `pgrep -af etcd-syncer`. If it should not be running, stop it. Otherwise give this one another --data-dir.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  LOG_DAMAGED: {
    what: "etcd-syncer's raft log in --data-dir is damaged.",
    why: 'A record in the middle fails its checksum: the disk lost or changed data. etcd-syncer can rebuild its data directory as long as the source is up.',
    action:
      'Check the disk of --data-dir (`dmesg`). If the source is down, keep the directory and see docs/failover.md. Otherwise empty --data-dir and restart etcd-syncer with --join, which replaces its learner (non-voting membership in the source) if needed. The destination keeps its data, and only differences are written. See "The disk is lost" in docs/maintenance.md.',
    actionIn: {
      watch: EMPTY_DATA_DIR,
      replica:
        'Check the disk of --data-dir (`dmesg`). If the source is down, keep the directory and see "Without etcd-syncer" in docs/replica-mode.md. Otherwise run `etcd-syncer leave`, empty --data-dir and restart with --join. Every member of the standby then receives a new snapshot.',
    },
    effect: 'stops',
    appliesTo: APPLIES.etcdSource,
  },
  LOG_WRITE: {
    what: "etcd-syncer's raft log cannot be written.",
    why: 'The disk that holds --data-dir is full or has failed. Every acknowledged entry is already on disk.',
    action:
      'Check the disk of --data-dir with `df -h` and `dmesg`. If it is full, free some space. If it has failed, repair it. Then restart etcd-syncer.',
    effect: 'stops',
    appliesTo: APPLIES.etcdSource,
  },
  LOG_FORMAT: {
    what: "etcd-syncer's raft log in --data-dir is not compatible with this version.",
    why: 'The file in the message was not written by etcd-syncer, or has a different format version.',
    action:
      'Use the version of etcd-syncer that wrote the log. If the source is up, you can use an empty --data-dir instead: see "The disk is lost" in docs/maintenance.md.',
    effect: 'stops',
    appliesTo: APPLIES.etcdSource,
  },
  LOG_FULL: {
    what: "etcd-syncer's log of received entries has reached its configured size.",
    why: 'The destination is slow or down, so entries have accumulated in --data-dir. New entries stay at the source until the log has space again, and a failover would lose them.',
    action:
      'Check the destination with `etcdctl endpoint health`, and get it working again. If the disk of --data-dir has room, you can also raise --log-max-size.',
    actionIn: {
      replica: "Get a majority of the standby's members working again, or raise --log-max-size.",
    },
    effect: 'retried',
    appliesTo: APPLIES.etcdSource,
  },
  STATE_WRITE: {
    what: "etcd-syncer's state (its copy of the source's data in --data-dir) cannot be written.",
    why: 'The disk that holds --data-dir is full or has failed. The message quotes the error.',
    action:
      'Check the disk of --data-dir with `df -h` and `dmesg`. If it is full, free some space. If it has failed, repair it. Then restart etcd-syncer.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  STATE_DAMAGED: {
    what: "etcd-syncer's state (its copy of the source's data in --data-dir) is damaged.",
    why: 'A record cannot be read back. etcd-syncer can rebuild its data directory as long as the source is up.',
    action:
      'Check the disk of --data-dir (`dmesg`). If the source is down, keep the directory and see docs/failover.md. Otherwise empty --data-dir and restart etcd-syncer with --join, which replaces its learner (non-voting membership in the source) if needed. The destination keeps its data, and only differences are written. See "The disk is lost" in docs/maintenance.md.',
    actionIn: {
      watch: EMPTY_DATA_DIR,
      zookeeper: EMPTY_DATA_DIR,
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  STATE_FORMAT: {
    what: "etcd-syncer's state (its copy of the source's data in --data-dir) is not compatible with this version or this source.",
    why: 'It has a different format version, or was written with another kind of --source. The message says which.',
    action:
      'If the format differs, use the version of etcd-syncer that wrote it. If the kind of source differs, correct --source, or use another --data-dir.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  STATE_BEHIND_CHECKPOINT: {
    what: "etcd-syncer's state (its copy of the source's data) is older than the checkpoint (its progress record at the destination), and the log entries in between are gone.",
    why: "etcd-syncer's data directory, or part of it, was restored from an older copy. After a start with an empty directory, the destination keeps its data and receives what it lacks.",
    action:
      'Make sure that the source is up. Then empty --data-dir and restart etcd-syncer. Without --join, first remove its learner (non-voting membership) from the source with `etcdctl member remove ID`, and add a new one.',
    effect: 'stops',
    appliesTo: ['raft'],
  },
  HISTORY_SUPERSEDED: {
    what: "The contents of etcd-syncer's data directory belong to an earlier history of the source, and are no longer used.",
    why: "`etcd-syncer resync` was run, typically after the source was restored from a backup. `run` continues: it empties its data directory, and overwrites the destination with the source's current data. Two commands exit instead, and leave the directory unchanged: `promote`, and `bootstrap` with a snapshot file.",
    action:
      'If `run` reported this, no action is needed. If another command did and the source is up, start `run`, wait until `etcd-syncer status` shows `replicating`, and repeat `promote`; `bootstrap` is then no longer needed. If the source is lost, do not start `run`: see "Manual promotion" in docs/failover.md.',
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  STANDBY_BEHIND: {
    what: 'A passive instance (a spare etcd-syncer process under --ha) needs entries that the active instance no longer has.',
    why: "The passive instance is new or was down for a long time, or the active instance received a snapshot from the source. The active instance may also have discarded its record of how it resolved ambiguous entries that the passive one has yet to apply. The passive instance recovers by copying the active instance's state (its copy of the source's data).",
    action:
      'No action is needed, provided that both instances have space in --data-dir for that copy.',
    effect: 'retried',
    appliesTo: ['raft'],
  },
  STANDBY_COLD: {
    what: 'A passive instance (a spare etcd-syncer process under --ha) cannot load data from the active instance.',
    why: "The passive instance's disk has no space for a copy of the active instance's data, or the active instance has failed. The message says which. Until this is fixed, the passive instance may be slower to take over, because it has to fetch a snapshot from the source first.",
    action:
      "If space is short, free some in the passive instance's --data-dir. Otherwise check the active instance's log for errors.",
    effect: 'retried',
    appliesTo: ['raft'],
  },
  STANDBY_EARLY: {
    what: 'A passive instance (a spare etcd-syncer process under --ha) cannot get data from the active instance at the moment.',
    why: 'The active instance has just taken over and has fewer entries than the passive one, is writing a snapshot to the destination, has no disk space for a copy of its data, or is shutting down. The passive instance may also have contacted an instance that is not active. The message says which.',
    action:
      "If the message mentions disk space, free some in the active instance's --data-dir. Otherwise wait. If the error continues although `etcd-syncer status` on the active instance shows `replicating`, check that each instance's --instance-url reaches that instance and no other.",
    effect: 'retried',
    appliesTo: APPLIES.mirror,
  },
  STANDBY_STREAM: {
    what: 'A passive instance (a spare etcd-syncer process under --ha) received invalid data from the active instance.',
    why: 'The instances run different versions, or a proxy between them alters the stream.',
    action:
      'Compare `etcd-syncer --version` on all instances. If the versions differ, install the same one everywhere. Otherwise check any proxies between the instances.',
    effect: 'retried',
    appliesTo: ['raft'],
  },
  LISTEN_FAILED: {
    what: 'etcd-syncer cannot open its peer port.',
    why: 'The address is already in use, or does not belong to this host.',
    action:
      'If the address in the message is in use, find the process with `ss -ltnp`. Do not stop an etcd member or an etcd-syncer that is replicating. If you choose another port, the peer URL that the source has for etcd-syncer must still reach it. Otherwise correct --listen-peer-urls.',
    actionIn: {
      replica:
        'If the address in the message is in use, find the process with `ss -ltnp`. Otherwise correct --listen-peer-urls or --standby-listen-peer-urls, whichever has that address.',
    },
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  PEER_PORT_PLAIN: {
    what: "etcd-syncer's peer port does not use TLS, although peer certificates are configured.",
    why: 'Every URL in --listen-peer-urls starts with http://, so the port accepts messages from any client without authentication.',
    action:
      'Use https:// in --listen-peer-urls and in the peer URL that the source has for etcd-syncer. No action is needed if a proxy in front of etcd-syncer terminates TLS.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  HTTP_LISTEN: {
    what: 'etcd-syncer cannot open its HTTP port for health and metrics.',
    why: 'The address is already in use, or does not belong to this host.',
    action:
      'If the address is in use, find the process with `ss -ltnp`. If it should be running, such as another etcd-syncer, choose another port with --http-listen. If the address does not belong to this host, correct --http-listen.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  TLS_FILES: {
    what: "One of etcd-syncer's certificate, key or CA files cannot be used.",
    why: 'A file is missing or is not PEM, or the key does not match the certificate. At startup, the command fails. A running process keeps using the last valid files, and reloads them when they change.',
    action: 'Fix the file that the message names. If etcd-syncer has exited, start it again.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  TLS_ENDS_SOON: {
    what: 'A certificate expires within 30 days.',
    why: "It is one of etcd-syncer's files, or a server's certificate; the message says which. Connections that depend on it will fail once it expires. etcd-syncer reloads its files when they change, and etcd reads its certificate for each connection.",
    action: 'Renew the certificate that the message names. No restart is needed.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  TLS_PEER_REFUSED: {
    what: "etcd-syncer's peer port rejected a client whose certificate is missing, untrusted or not allowed.",
    why: "A member's certificate is signed by a CA that is not in --peer-trusted-ca-file, or its name is not allowed by --peer-cert-allowed-cn or --peer-cert-allowed-hostname. The client may also not be a member at all. The message gives the reason, and etcd-syncer's log adds the client's address if it is known.",
    action:
      "Check that the client is a member. If its CA is untrusted, add the CA to etcd-syncer's --peer-trusted-ca-file. If its name is not allowed, add the name to --peer-cert-allowed-cn or --peer-cert-allowed-hostname. If it is not a member, block it.",
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  TLS_PEER_CERTIFICATE: {
    what: "Members will reject etcd-syncer's peer certificate when they connect to it.",
    why: "The certificate's extended key usage excludes server authentication, or its alternative names lack the host of the peer URL. Log entries still arrive over the connections that etcd-syncer opens, but snapshots cannot.",
    action:
      'Reissue the certificate for both server and client authentication. It must name the host of --initial-advertise-peer-urls, and the address that members see etcd-syncer connect from.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  REPLICATION_STALLED: {
    what: 'The source is ahead, and the destination has made no progress for 20 s (2 min during a snapshot).',
    why: 'Either the changes do not arrive from the source, or the destination does not confirm them. The message says which, and names the last error. Replication keeps retrying and resumes automatically.',
    action:
      'A failover now would lose the missing changes. Find the cause among the recent errors in `etcd-syncer status`, and look up its remedy with `etcd-syncer explain CODE`.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  INTERNAL: {
    what: 'An internal error occurred in etcd-syncer.',
    why: "This is a bug. The message and etcd-syncer's log have the details. After a restart, replication resumes where it stopped.",
    action: 'Restart etcd-syncer. Report the bug with the message and the log.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
} as const satisfies ErrorSection;
