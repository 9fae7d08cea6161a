import type { Status } from '../../../src/server/status/status.ts';
import type { Administrator } from './administrator.ts';
import type { Service } from './service.ts';
import type { World } from './world.ts';

/** The subjects under which a mirror reports that its standby lacks the primary's need for a login. */
const OPEN_SUBJECTS = ['auth:enable', 'auth:open'];

/**
 * Follows "Held changes" in the manual: makes each change at the standby, and then settles it. Returns
 * false if there was none.
 */
export async function resolveHeldChanges(
  world: World,
  administrator: Administrator,
  service: Service,
  status: Status | undefined,
): Promise<boolean> {
  const held = status?.auth_held ?? [];
  if (held.length === 0 || status?.destination.cluster_id !== world.standby.id.toString(16))
    return false;
  for (const { subject, what } of held) {
    world.note('change held', service, what);
    if (OPEN_SUBJECTS.includes(subject)) {
      // The service notices by itself when the standby requires a login.
      if (what.includes('`etcdctl auth enable`')) await administrator.enable(world.standby);
    } else if (await administrator.repeatAtStandby(subject))
      await service.run(['auth', 'settle', subject]);
  }
  return true;
}
