/* Phrases that several entries of the catalogue share. */

export const SRVR = "`echo srvr | nc HOST 2181` (2181 is the server's client port)";

export const BACK_UP_DESTINATION = 'back up the destination (`etcdctl snapshot save FILE`)';

/** Works on files, because a standby without a leader cannot log in a client. */
export const EMPTY_STANDBY =
  "stop all of the standby's members, move their etcd data directories aside as a backup, and then start the members with empty ones";

export const COMPARE_DATA =
  'read the keys that matter on both sides (`etcdctl get --prefix KEY --consistency=s`)';
