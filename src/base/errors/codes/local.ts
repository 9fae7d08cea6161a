import { APPLIES } from '../../model/configuration.ts';
import type { ErrorsOfSubject } from './description.ts';

const EMPTY_DATA_DIR =
  'Check the disk, empty the data directory and start again. The destination is compared with the source, and only differences are written.';

/** Errors of this process, its host, its data directory and its ports, and of the replicas beside it. */
export const LOCAL_ERRORS = {
  DATA_DIR: {
    what: 'The data directory cannot be used.',
    why: 'It cannot be created, read or written, holds files that etcd-syncer did not write, or nothing where something is needed.',
    action:
      'Check owner, mode and free space of --data-dir, or name another directory: `promote` and `leave` need the one that `run` had.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  DISK_SPACE: {
    what: 'The disk of the data directory has less room than the log, or a snapshot of the source, may take.',
    why: "--log-max-size is more than what is free, or twice the size of the source's database is: a snapshot lies beside the state that it becomes.",
    action: 'Give --data-dir more room, or lower --log-max-size.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  DISK_SLOW: {
    what: 'fsync on the disk of the data directory is slow.',
    why: 'Entries are acknowledged when they are on the disk: the source counts us as a slow learner.',
    action: 'Use an SSD that others do not write to.',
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
      'Check the disk. Remove the seat, empty the data directory, add a new learner: the checkpoint at the destination is kept.',
    actionIn: {
      watch: EMPTY_DATA_DIR,
      replica:
        'Check the disk. Run `etcd-syncer leave`, empty the data directory and start again: the members of the standby get a new snapshot.',
    },
    effect: 'stops',
    appliesTo: APPLIES.etcdSource,
  },
  LOG_WRITE: {
    what: 'The local raft log cannot be written.',
    why: 'The disk is full or failed. Nothing was acknowledged that is not on disk.',
    action: 'Make room or repair the disk, and start again.',
    effect: 'stops',
    appliesTo: APPLIES.etcdSource,
  },
  LOG_FORMAT: {
    what: 'The local raft log was written by something else.',
    why: 'The file header is not ours, of another format version, or of another cluster.',
    action: 'Use the version that wrote it, or another --data-dir.',
    effect: 'stops',
    appliesTo: APPLIES.etcdSource,
  },
  LOG_FULL: {
    what: 'The local log has reached its configured size.',
    why: 'The destination is behind or down, and entries wait here. New ones stay at the source: the leader treats the learner as slow, and a watch is paused.',
    action: 'Bring the destination back, or raise --log-max-size.',
    actionIn: {
      replica: "Bring a majority of the standby's members back, or raise --log-max-size.",
    },
    effect: 'retried',
    appliesTo: APPLIES.etcdSource,
  },
  STATE_WRITE: {
    what: 'The local state cannot be written.',
    why: 'The disk is full or failed.',
    action: 'Make room or repair the disk, and start again.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  STATE_DAMAGED: {
    what: 'The local state is damaged.',
    why: 'A record cannot be read back.',
    action: 'Remove the seat, empty the data directory, add a new learner.',
    actionIn: {
      watch: EMPTY_DATA_DIR,
      zookeeper: EMPTY_DATA_DIR,
    },
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  STATE_FORMAT: {
    what: 'The local state was written by something else.',
    why: 'Its format version or its source cluster differs.',
    action: 'Use the version that wrote it, or another --data-dir.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  STATE_BEHIND_CHECKPOINT: {
    what: 'The local state is older than the checkpoint, and the log between them is gone.',
    why: 'The data directory, or a part of it, was put back to an earlier moment.',
    action:
      'Empty the data directory and start again; the destination stays as it is, and gets what it lacks. Without --join, remove the seat first and add a new learner.',
    effect: 'stops',
    appliesTo: ['raft'],
  },
  HISTORY_SUPERSEDED: {
    what: 'The log and the state in the data directory are of a former history of the source, and are not used any more.',
    why: 'Somebody ran `etcd-syncer resync`, after the source had been restored from a backup or the like.',
    action:
      'Nothing: `run` empties its data directory and begins anew. `promote`, and `bootstrap` with a file, leave it as it is, and end: start `run` first.',
    effect: 'reported',
    appliesTo: APPLIES.mirror,
  },
  STANDBY_BEHIND: {
    what: 'A standby lacks entries that the writer does not have any more.',
    why: 'It was away for long, is new, or the source sent the writer a snapshot. Or the writer has forgotten how it settled ambiguous entries that the standby has yet to apply.',
    action: 'Nothing: it takes a copy of the state of the writer, which must have the room for it.',
    effect: 'retried',
    appliesTo: ['raft'],
  },
  STANDBY_COLD: {
    what: 'A standby cannot take what the writer has for it.',
    why: 'Its disk has no room for a copy of the state of the writer, or the writer has a fault: the message says which.',
    action:
      'Make room in --data-dir of the standby, or look at the log of the writer. Until then a takeover may need a snapshot of the source.',
    effect: 'retried',
    appliesTo: ['raft'],
  },
  STANDBY_EARLY: {
    what: 'The writer cannot feed a standby just now.',
    why: 'It has just begun to lead and stands behind the standby, is bringing a snapshot to the destination, has no room on its disk for a copy of its state, or ends. Or the replica that was asked does not write.',
    action:
      'Nothing, unless it lasts: then look at the `status` of the replica that writes, and make room on its disk if the message says so.',
    effect: 'retried',
    appliesTo: APPLIES.mirror,
  },
  STANDBY_STREAM: {
    what: 'What a standby was sent is not what the writer can have sent.',
    why: 'Something between them changes the stream, or the two are of different versions.',
    action: 'Run the same version on all replicas, and look at proxies between them.',
    effect: 'retried',
    appliesTo: ['raft'],
  },
  LISTEN_FAILED: {
    what: 'The peer port cannot be opened.',
    why: 'The address is in use or not of this host.',
    action: 'Correct --listen-peer-urls.',
    actionIn: {
      replica:
        'Correct --listen-peer-urls or --standby-listen-peer-urls, whichever has the address in the message.',
    },
    effect: 'stops',
    appliesTo: APPLIES.learner,
  },
  PEER_PORT_PLAIN: {
    what: 'The peer port speaks no TLS, though certificates for it are given.',
    why: 'All of --listen-peer-urls begin with http://. Whoever reaches the port is listened to.',
    action:
      'Listen on https://, with a seat whose peer URL is https, too. Nothing when a proxy before us ends TLS.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  HTTP_LISTEN: {
    what: 'The HTTP port for health and metrics cannot be opened.',
    why: 'The address is in use or not of this host.',
    action: 'Correct --http-listen.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  TLS_FILES: {
    what: 'Certificate files cannot be used.',
    why: 'A file is missing, not PEM, or key and certificate do not match. Files that worked before stay in use.',
    action: 'Correct the files; they are read again when they change.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  TLS_ENDS_SOON: {
    what: 'A certificate ends within 30 days.',
    why: 'It is one of our files, or what a server shows us. When it has ended, connections fail that depend on it.',
    action:
      'Renew it. Our own files are read again when they change; etcd reads its certificate at each connection.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  TLS_PEER_REFUSED: {
    what: 'Somebody who dialed the peer port has no certificate of our CA, or not one that is allowed.',
    why: 'A member uses another CA than --peer-trusted-ca-file holds, or a name that --peer-cert-allowed-cn or --peer-cert-allowed-hostname does not let in; or it was no member. The message has the reason; the log also has the address, where it is known.',
    action:
      'When it is a member: put its CA into --peer-trusted-ca-file, or its name among the allowed ones.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  TLS_PEER_CERTIFICATE: {
    what: 'Our peer certificate is not one that members take when they dial us.',
    why: 'Its extended key usage leaves out servers, or its alternative names lack the host of our peer URL. The log of the source still comes, by connections that we dial, but never a snapshot.',
    action:
      'Have it made for servers and for clients, with the host of --initial-advertise-peer-urls and the address that members see us come from.',
    effect: 'reported',
    appliesTo: APPLIES.learner,
  },
  REPLICATION_STALLED: {
    what: 'The source is ahead, and the destination has made no progress for 20 s (2 min during a snapshot).',
    why: 'Either the changes do not arrive from the source, or the destination does not confirm them. The message says which, and names the last error.',
    action:
      'Act on that error; `etcd-syncer status` lists the recent ones. Replication keeps retrying and continues by itself. Until then, a failover would lose the changes that are missing.',
    effect: 'reported',
    appliesTo: APPLIES.always,
  },
  INTERNAL: {
    what: 'A fault of etcd-syncer itself.',
    why: 'The message and the log have what is known.',
    action: 'Report it. A restart resumes from the checkpoint.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
} as const satisfies ErrorsOfSubject;
