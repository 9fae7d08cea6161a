import { AlarmType } from '../../base/model/alarms.ts';
import { type AlarmName, alarmsIn } from '../alarms.ts';
import type { EtcdClient } from './etcd-client.ts';
import { unlessDenied } from './grpc-errors.ts';

/*
 * The write fence is a NOSPACE alarm in the name of a member that does not exist. The cluster then
 * rejects puts and new leases, also after a restart, and still serves reads, watches and deletions.
 */

/** Shown by `etcdctl alarm list`. A real member's ID is a hash. */
export const WRITE_FENCE_ID = 1_111_111_111_111_111_111n;

/** @param error one of a Status response's errors */
export function isWriteFence(error: string): boolean {
  return new RegExp(`\\b${WRITE_FENCE_ID}\\b.*NOSPACE`).test(error);
}

/**
 * Tells the fence from real alarms, whose remedy is another.
 *
 * @param errors those of a Status response
 */
export function classifyAlarms(errors: readonly string[] | undefined): {
  readonly alarms: readonly AlarmName[];
  readonly hasWriteFence: boolean;
} {
  return {
    alarms: alarmsIn(errors?.filter(error => !isWriteFence(error))),
    hasWriteFence: errors?.some(isWriteFence) === true,
  };
}

export async function raiseWriteFence(client: EtcdClient): Promise<void> {
  await client.raiseNoSpace(WRITE_FENCE_ID);
}

/** False also if the user may not list the alarms. */
export async function hasWriteFence(client: EtcdClient): Promise<boolean> {
  const alarms = (await unlessDenied(client.alarms())) ?? [];
  return alarms.some(
    ({ memberId, type }) => memberId === WRITE_FENCE_ID && type === AlarmType.NoSpace,
  );
}

/** Leaves any real alarm, and needs no permission at a cluster without the fence. */
export async function liftWriteFence(client: EtcdClient): Promise<void> {
  if (await hasWriteFence(client)) await client.disarmNoSpace(WRITE_FENCE_ID);
}
