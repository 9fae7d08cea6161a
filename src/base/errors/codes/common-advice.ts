/* Phrases that several entries of the catalogue share. */

export const SRVR = "`echo srvr | nc HOST 2181` (2181 is the server's client port)";

export const BACK_UP_DESTINATION = 'back up the standby (`etcdctl snapshot save FILE`)';

export const COMPARE_DATA =
  'read the keys that matter on both sides (`etcdctl get --prefix KEY --consistency=s`)';

/** The two ways forward once the primary has lost writes that the standby has. */
export const CHOOSE_DATA = {
  mirror:
    "To keep the standby's data, fence the primary and run `etcd-syncer promote --accept-loss`. To follow the primary, run `etcd-syncer resync`, which saves what it replaces at the standby.",
  replica: `To keep the standby's data, fence the primary, disable etcd-syncer and run \`etcd-syncer promote --accept-loss --standby-only\`. To follow the primary, stop etcd-syncer and run the \`adopt\` command that the error names, which saves the standby's data first.`,
} as const;
