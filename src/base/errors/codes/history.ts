import { APPLIES } from '../../model/configuration.ts';
import type { ErrorSection } from './description.ts';

/** Errors of --history-retention, and of `history`, `undo` and `restore`. */
export const HISTORY_ERRORS = {
  HISTORY_NO_BASE: {
    what: 'There is no snapshot from which the log could be replayed.',
    why: 'Raft entries are requests, so their results depend on the data before them. --history-retention is off or has no base yet, or the backup in --snapshot is too old, too new or of another cluster.',
    action:
      "Try --from-cluster now, before etcd compacts. If it has, copy each member's `member/wal` folder, because etcd keeps only five files. Then pass the one that reaches back furthest as --from-wal, and as --snapshot the last backup from before the bad write. See docs/4-recover/undo.md.",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HISTORY_RANGE: {
    what: 'The history does not cover the requested revision or time.',
    why: 'The target has expired, has not arrived yet, or lies in a gap. A gap follows a failback, a restored primary, or an outage that outlasted the log of the leader.',
    action:
      "Use one of the targets in the message. If they do not suit, try the data directory of another instance under --ha, or a member's WAL with --from-wal.",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HISTORY_DAMAGED: {
    what: 'A file of the history or of a save is damaged or missing, the self-check has found that its entries give a wrong result, or a WAL lacks entries because its member caught up by snapshot.',
    why: 'The message names the file. No snapshot was written and no key was changed, and a listing ends at the damage.',
    action:
      "Check the disk (`dmesg`). Move a damaged .db file away: an older base is then used. Move a damaged .times file away: only its times are lost. With a damaged .log file or a wrong result, choose a target before the damage or after the next base. With a WAL, choose a target before the missing entries, or pass a --snapshot that was taken after them. Another instance's data directory or another member's WAL may be intact. If only a save's changes.jsonl is damaged, pass its snapshot.db as --snapshot.",
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HISTORY_WORK_DIR: {
    what: 'A replay, or a backup that is being unpacked, has no room for its files.',
    why: "A replay builds a temporary copy of the primary's data. On the disk of --data-dir, it also leaves the space that the service would otherwise free by deleting history.",
    action:
      'Pass a writable folder on a larger disk as --work-dir, and put --out there too. For a command without that flag, set TMPDIR.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HISTORY_OTHER_CLUSTER: {
    what: '`undo` was pointed at another cluster than the one that made the writes, or with --saved at one that is not the primary.',
    why: 'The cluster IDs differ, the cluster is a standby, or it has not reached the revisions because it was restored or rebuilt since. Nothing was written.',
    action:
      'Check --endpoints. After a switchover or a failover, pass the --config of `run` instead. If the cluster has replaced the original one in another way, confirm it with --allow-cluster and the ID from the message.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HISTORY_NOT_RESTORED: {
    what: '`undo --apply` has not brought back everything that was selected.',
    why: 'It has skipped keys, or has not found the selected writes, usually because etcd has compacted them. It has written all other keys of its plan.',
    action:
      'The plan gives the reason for each key, and names the flag that writes it anyway. Exclude the keys that should stay as they are. For compacted writes, pass a backup as --snapshot. Repeating the command is safe. See docs/4-recover/undo.md.',
    effect: 'stops',
    appliesTo: APPLIES.always,
  },
  HISTORY_SHORTENED: {
    what: 'History was deleted before --history-retention had passed, or `preflight` expects that.',
    why: "Its writes exceed --log-max-size, or the disk has less free space than 768 MiB plus twice the primary's database. Replication is not affected.",
    action:
      'Enlarge the disk of --data-dir, or raise --log-max-size and restart etcd-syncer, as the message says. `etcd-syncer status` shows what can still be restored.',
    effect: 'reported',
    appliesTo: APPLIES.etcdSource,
  },
  HISTORY_FAILED: {
    what: 'The history could not be written, could not get a new base, or has a damaged file.',
    why: 'The message gives the cause. The file system must support hard links. A base that is downloaded from the primary needs --source-endpoints and, with auth, a --source-user with the root role. Replication is not affected.',
    action:
      'Fix the cause. etcd-syncer tries again at growing intervals of up to 30 minutes, and at once after a restart. `etcd-syncer status` shows what can be restored meanwhile. For a damaged file, see EtcdSyncerHistoryIncomplete in docs/runbooks.md.',
    effect: 'reported',
    appliesTo: APPLIES.etcdSource,
  },
} as const satisfies ErrorSection;
