/* Phrases that several entries of the catalogue share. */

export const SRVR = "`echo srvr | nc HOST 2181` (2181 is the server's client port)";

export const BACK_UP_DESTINATION = 'back up the standby (`etcdctl snapshot save FILE`)';

export const EMPTY_STANDBY =
  "run `etcd-syncer adopt --overwrite=CLUSTER_ID` with the options of `run`, which saves the standby's data first";

export const COMPARE_DATA =
  'read the keys that matter on both sides (`etcdctl get --prefix KEY --consistency=s`)';
