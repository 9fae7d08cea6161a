import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { completeEtcdctl } from '../../clusters/etcdctl-commands.ts';
import type { Roles } from '../../clusters/primary/record.ts';
import type { Config } from '../../config/options.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';

/** Throws ADOPTION_REFUSED if there is any blocker. */
export function refuse(...blockers: readonly (string | false | undefined)[]): void {
  const text = blockers.filter(Boolean).join('; ');
  if (text !== '') throw new SyncerError('ADOPTION_REFUSED', text);
}

/** Like `refuse`, for blockers that may suggest an `etcdctl` command. */
export function refuseWithCommands(
  config: Config,
  ...blockers: readonly (string | undefined)[]
): void {
  refuse(...blockers.map(text => text && completeEtcdctl(text, config, false)));
}

export function waitingFor(what: string): SyncerError {
  return new SyncerError('ADOPTION_WAITING', `waiting for ${what}`);
}

export function waitingForFirstWrite(): SyncerError {
  return waitingFor(
    'the first write at the source, because two empty clusters do not show which is the primary. To confirm the direction without one, stop etcd-syncer and run `etcd-syncer adopt`',
  );
}

/** For a former standby whose promotion no record proves, as after a promotion by 0.3.0. */
export function waitingForConfirmation(roles: Roles): SyncerError {
  const id = roles.primary.toString(16);
  const text = `the destination, cluster ${id}, is a former standby that has been promoted or released, and has no primary record for this source. To discard its data instead, stop etcd-syncer and run \`etcd-syncer adopt --overwrite=${id} --force\``;
  const next = {
    action: 'run',
    args: ['promote', `--confirm-primary=${id}`, `--cluster-id=${roles.standby.toString(16)}`],
    only_if: `clients use cluster ${id}`,
  } as const;
  return new SyncerError('ADOPTION_WAITING', text, {}, { next });
}

export async function lockStopped(dataDir: DataDir): ReturnType<DataDir['lock']> {
  return await dataDir.lock().catch((error: unknown) => {
    const { code, message } = toSyncerError(error);
    if (code !== 'LOG_LOCKED') throw error;
    throw new SyncerError(code, `${message}: stop etcd-syncer first (with --ha, every instance)`);
  });
}
