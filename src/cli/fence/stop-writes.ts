import { SyncerError } from '../../base/errors/errors.ts';
import { completeEtcdctl } from '../../clusters/etcdctl-commands.ts';
import { otherSide } from '../../clusters/primary/decide.ts';
import { decideRoles } from '../../clusters/primary/roles.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { LIFT_WRITE_FENCE } from '../../status/old-source-status.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { findRoleObjection } from '../../old-source/write-fence/decide.ts';
import { stopWrites } from '../../old-source/write-fence/stop-writes.ts';
import { modeOf } from '../modes.ts';
import { interruptSignal } from '../terminal/command-io.ts';
import { print } from '../terminal/print.ts';

const TIMEOUT_MS = 60_000;

/** `fence --stop-writes`: the operator's word replaces the evidence that the old primary is not in use. */
export async function stopOldPrimary(context: Context): Promise<void> {
  const { config } = context;
  if (config.source === 'zookeeper' || !keyFilterOf(config).isIdentity)
    throw refusal('this pair does not cover a whole etcd cluster');
  const signal = interruptSignal('the command was interrupted: see `etcd-syncer status`');
  const roles = decideRoles(await modeOf(config).readPair(context, signal));
  if (roles.kind === 'unknown') throw refusal(roles.reason);
  if (roles.kind === 'paired') throw refusal('the standby has not been promoted');
  using access = await modeOf(config).openPair(context);
  const { checkpointPrefix } = config;
  const stop = (old: EtcdClient, promoted: EtcdClient): Promise<string | undefined> =>
    stopWrites({ old, promoted, checkpointPrefix, findObjection: findRoleObjection });
  const objection = await access.use(
    otherSide(roles.primary),
    old => access.use(roles.primary, promoted => stop(old, promoted), signal, TIMEOUT_MS),
    signal,
    TIMEOUT_MS,
  );
  if (objection !== undefined) throw refusal(objection);
  const text = `Stopped the writes of the old primary, cluster ${roles.record.standby.toString(16)}. To allow them again, run ${LIFT_WRITE_FENCE}.\n`;
  print(process.stdout, completeEtcdctl(text, config, roles.primary === 'source'));
}

function refusal(reason: string): SyncerError {
  return new SyncerError(
    'PROMOTE_FENCE_FAILED',
    `the old primary's writes were not stopped: ${reason}`,
  );
}
