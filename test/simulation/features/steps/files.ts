import { createHash } from 'node:crypto';
import { encodeDatabase } from '../../etcd/database.ts';
import type { Action } from '../../world/actions.ts';
import { DATA_DIR } from '../../world/setup.ts';
import { type ClusterName, leaderOf } from './clusters.ts';
import { type Machine, machineOf, serviceOf } from './machines.ts';

/* The files on a machine's disk. */

export const BACKUP = '/backup.db';

/** Like `etcdctl snapshot save`. */
export const saveBackupOf =
  (cluster: ClusterName): Action =>
  async stage => {
    const { state, appliedPosition } = leaderOf(stage, cluster);
    const database = await encodeDatabase(state, appliedPosition);
    const checksum = createHash('sha256').update(database).digest();
    serviceOf(stage).disk.put(BACKUP, Buffer.concat([database, checksum]));
  };
export const saveBackup = saveBackupOf('primary');

export const removeFile =
  (path: string, machine?: Machine): Action =>
  async stage =>
    machineOf(stage, machine).disk.remove(path);

/** Fails the next such operation on a file in the data directory. */
export const refuseOnce =
  (operation: string, path: string): Action =>
  async ({ world: { network } }) => {
    network.failureOf = (_, name, target) => {
      if (name !== operation || !target.startsWith(`${DATA_DIR}/${path}`)) return undefined;
      network.failureOf = undefined;
      return 'refusal';
    };
  };
