import type { Administrator } from './administrator.ts';
import type { Advice } from './advice.ts';
import type { Service } from './service.ts';
import type { World } from './world.ts';

/** The subjects under which a mirror reports that its standby lacks the primary's need for a login. */
const OPEN_SUBJECTS = ['auth:enable', 'auth:open'];
const ENABLE_AUTH = '`etcdctl auth enable`';
const HELD_AT_FAILBACK = 'was still held at the failback';

/** The runs in which such a user has been settled, and no repair has succeeded since. */
const awaitingRepair = new WeakSet<World>();

/**
 * Follows "Held changes" in the manual: makes each change at the standby, and then settles it. A user
 * that was held at a failback also needs a repair. Returns false if there was nothing to do.
 */
export async function resolveHeldChanges(
  world: World,
  administrator: Administrator,
  service: Service,
  { status, code, text }: Advice,
): Promise<boolean> {
  // A service that has exited names the change in its error.
  if (status === undefined && code === 'AUTH_HELD' && text.includes(ENABLE_AUTH))
    await administrator.enable(world.standby);
  const held = status?.auth_held ?? [];
  if (held.length === 0 && !awaitingRepair.has(world)) return false;
  if (status?.destination.cluster_id !== world.standby.id.toString(16)) return false;
  for (const { subject, what } of held) {
    world.note('change held', service, what);
    if (OPEN_SUBJECTS.includes(subject)) {
      // The service notices by itself when the standby requires a login.
      if (what.includes(ENABLE_AUTH)) await administrator.enable(world.standby);
    } else if (await administrator.repeatAtStandby(subject)) {
      await service.run(['auth', 'settle', subject]);
      if (what.includes(HELD_AT_FAILBACK)) awaitingRepair.add(world);
    }
  }
  if (awaitingRepair.has(world)) {
    const { exitCode } = await service.run(['check', '--repair', '--yes']);
    if (exitCode === 0) awaitingRepair.delete(world);
  }
  return true;
}
