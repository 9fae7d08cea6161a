import { statSync } from 'node:fs';
import { SyncerError } from '../../base/errors/errors.ts';
import { readAtMost } from '../../base/util/read-at-most.ts';
import { kitText } from '../../init/config-text.ts';

/* An emergency kit's files are only for `status`, `fence` and commands with --standby-only, since they do not describe the service. */

/** Goes by the contents, because a copy of the kit may have any name. */
export function isKitFile(path: unknown): boolean {
  try {
    // A pipe can be read only once.
    const isFile = typeof path === 'string' && statSync(path).isFile();
    const header = Buffer.from(kitText([]));
    return isFile && readAtMost(path, header.length).equals(header);
  } catch {
    // Loading the configuration reports the error.
    return false;
  }
}

export function refuseKitFile(path: unknown): void {
  if (!isKitFile(path)) return;
  const text =
    "--config names a file of an emergency kit, but this command needs the service's file. If the primary and etcd-syncer's host are both lost, run `etcd-syncer promote --accept-loss --standby-only`. To test the kit, run `etcd-syncer preflight --standby-only`";
  throw new SyncerError('CONFIG_INVALID', text);
}
