import { APPLIES } from '../../model/configuration.ts';
import type { ErrorSection } from './description.ts';

const EMPTY_DATA_DIR =
  'Check the disk, empty the data directory and restart. The destination is compared with the source, and only differences are written.';

/**
 * Errors of this process, its host, data directory and ports, and of other instances under --ha. In
 * this file "STANDBY" in a released code means a passive instance, not the standby cluster.
 */
export const LOCAL_ERRORS = {
  DATA_DIR: {
    what: 'The data directory cannot be used.',
    why: 'It cannot be created, read or written, contains files that etcd-syncer did not write, or lacks data that the command needs.',
    action:
      'Check the owner, permissions and free space of --data-dir, or choose another directory. `promote` and `leave` need the directory that `run` used.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  DISK_SPACE: {
    what: "The data directory's disk may be too small for the local log or for a snapshot of the source.",
    why: "The free space is less than --log-max-size, or less than twice the size of the source's database. A snapshot needs twice its size, because it stays on disk while the local state is built from it.",
    action: 'Give --data-dir more space, or lower --log-max-size.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  DISK_SLOW: {
    what: "fsync is slow on the data directory's disk.",
    why: 'The disk is slow or busy. Entries are acknowledged only after they are on disk, so the source sees a slow learner.',
    action: 'Put --data-dir on an SSD that has no other writers.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  LOG_LOCKED: {
    what: 'The data directory is in use.',
    why: 'Another etcd-syncer process holds its lock.',
    action: 'Stop the other process, or use another --data-dir.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  LOG_DAMAGED: {
    what: 'The local raft log is damaged.',
    why: 'A record in the middle fails its checksum: the disk lost or changed data.',
    action:
      'Check the disk. Remove the learner from the source, empty the data directory, add a new learner and restart. The checkpoint at the destination is kept.',
    actionIn: {
      watch: EMPTY_DATA_DIR,
      replica:
        'Check the disk. Run `etcd-syncer leave`, empty the data directory and restart. The members of the standby receive a new snapshot.',
    },
    effect: 'stops',
    appliesTo: APPLIES.etcdSource,
  },
  LOG_WRITE: {
    what: 'The local raft log cannot be written.',
    why: 'The disk is full or has failed. Every acknowledged entry is already on disk.',
    action: 'Free some space or repair the disk, then restart.',
    effect: 'stops',
    appliesTo: APPLIES.etcdSource,
  },
  LOG_FORMAT: {
    what: 'The local raft log is not compatible with this version or this source.',
    why: 'Its file header was not written by etcd-syncer, has a different format version, or names another cluster.',
    action: 'Use the version that wrote it, or another --data-dir.',
    effect: 'stops',
    appliesTo: APPLIES.etcdSource,
  },
  LOG_FULL: {
    what: 'The local log has reached its configured size.',
    why: 'The destination is slow or down, so entries have accumulated locally. New entries stay at the source: the leader treats the learner as slow, and a watch is paused.',
    action: 'Get the destination working again, or raise --log-max-size.',
    actionIn: {
      replica: "Get a majority of the standby's members working again, or raise --log-max-size.",
    },
    effect: 'retried',
    appliesTo: APPLIES.etcdSource,
  },
  STATE_WRITE: {
    what: 'The local state cannot be written.',
    why: 'The disk is full or has failed.',
    action: 'Free some space or repair the disk, then restart.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  STATE_DAMAGED: {
    what: 'The local state is damaged.',
    why: 'A record cannot be read back.',
    action:
      'Remove the learner from the source, empty the data directory, add a new learner and restart.',
    actionIn: {
      watch: EMPTY_DATA_DIR,
      zookeeper: EMPTY_DATA_DIR,
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  STATE_FORMAT: {
    what: 'The local state is not compatible with this version or this source.',
    why: 'It has a different format version, or belongs to another source cluster.',
    action: 'Use the version that wrote it, or another --data-dir.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  STATE_BEHIND_CHECKPOINT: {
    what: 'The local state is older than the checkpoint, and the log entries in between are gone.',
    why: 'The data directory, or part of it, was restored from an older copy.',
    action:
      'Empty the data directory and restart. The destination keeps its data and receives what it lacks. Without --join, first remove the learner and add a new one.',
    effect: 'stops',
    appliesTo: ['raft'],
  },
  HISTORY_SUPERSEDED: {
    what: 'The log and state in the data directory belong to an earlier history of the source, and are no longer used.',
    why: '`etcd-syncer resync` was run, typically after the source was restored from a backup.',
    action:
      'With `run`, no action is needed: it empties the data directory and starts over. `promote`, and `bootstrap` from a file, exit without changing the directory: start `run` first.',
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  STANDBY_BEHIND: {
    what: 'A passive instance needs entries that the active instance no longer has.',
    why: 'The passive instance is new or was down for a long time, or the active instance received a snapshot from the source. The active instance may also have discarded its record of how it resolved ambiguous entries that the passive one has yet to apply.',
    action:
      "No action is needed: the passive instance copies the active instance's state. The active instance needs enough disk space to make that copy.",
    effect: 'retried',
    appliesTo: ['raft'],
  },
  STANDBY_COLD: {
    what: 'A passive instance cannot load data from the active instance.',
    why: "Its disk has no space for a copy of the active instance's state, or the active instance has failed. The message says which.",
    action:
      "Free some space in the passive instance's --data-dir, or check the active instance's log. Until then, a takeover may need a snapshot of the source.",
    effect: 'retried',
    appliesTo: ['raft'],
  },
  STANDBY_EARLY: {
    what: 'The active instance cannot serve a passive instance at the moment.',
    why: 'It has only just become active and is still behind the passive instance, is writing a snapshot to the destination, has no disk space for a copy of its state, or is shutting down. The instance that was contacted may also not be the active one.',
    action:
      'No action is needed unless the error persists. If it does, check `etcd-syncer status` on the active instance, and free disk space there if the message asks for it.',
    effect: 'retried',
    appliesTo: APPLIES.mirror,
  },
  STANDBY_STREAM: {
    what: 'A passive instance received invalid data from the active instance.',
    why: 'The instances run different versions, or a proxy between them alters the stream.',
    action: 'Run the same version on all instances, and check any proxies between them.',
    effect: 'retried',
    appliesTo: ['raft'],
  },
  LISTEN_FAILED: {
    what: 'The peer port cannot be opened.',
    why: 'The address is already in use, or does not belong to this host.',
    action: 'Correct --listen-peer-urls.',
    actionIn: {
      replica:
        'Correct --listen-peer-urls or --standby-listen-peer-urls, whichever has the address in the message.',
    },
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  PEER_PORT_PLAIN: {
    what: 'The peer port does not use TLS, although peer certificates are configured.',
    why: 'Every URL in --listen-peer-urls starts with http://, so the port accepts messages from any client without authentication.',
    action:
      "Use https:// in --listen-peer-urls and in the learner's peer URL. No action is needed if a proxy in front of etcd-syncer terminates TLS.",
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  HTTP_LISTEN: {
    what: 'The HTTP port for health and metrics cannot be opened.',
    why: 'The address is already in use, or does not belong to this host.',
    action: 'Correct --http-listen.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  TLS_FILES: {
    what: 'A certificate, key or CA file cannot be used.',
    why: 'A file is missing or is not PEM, or the key does not match the certificate. A running process keeps using the last valid files.',
    action: 'Fix the file that the message names. It is reloaded when it changes.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  TLS_ENDS_SOON: {
    what: 'A certificate expires within 30 days.',
    why: "It is one of etcd-syncer's files, or a server's certificate; the message says which. Connections that depend on it will fail once it expires.",
    action:
      'Renew it. No restart is needed: etcd-syncer reloads its files when they change, and etcd reads its certificate for each connection.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  TLS_PEER_REFUSED: {
    what: 'The peer port rejected a client whose certificate is missing, untrusted or not allowed.',
    why: "A member's certificate is signed by a CA that is not in --peer-trusted-ca-file, or its name is not allowed by --peer-cert-allowed-cn or --peer-cert-allowed-hostname. The client may also not be a member at all. The message gives the reason, and the log adds the client's address if it is known.",
    action:
      'If the client is a member, add its CA to --peer-trusted-ca-file, or its name to the allowed names.',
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
    why: 'Either the changes do not arrive from the source, or the destination does not confirm them. The message says which, and names the last error.',
    action:
      'Fix that error; `etcd-syncer status` lists the recent ones. Replication keeps retrying and resumes automatically. Until then, a failover would lose the changes that are missing.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  INTERNAL: {
    what: 'An internal error occurred in etcd-syncer.',
    why: 'This is a bug. The message and the log have the details.',
    action:
      'Restart etcd-syncer, which resumes from the checkpoint, and report the bug with the message and the log.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
} as const satisfies ErrorSection;
