import { stepsIn } from './advice.ts';
import type { Service } from './service.ts';
import type { Stage } from './stage.ts';

const REMOVAL = /`etcdctl [^`]*member remove ([0-9a-f]+)[^`]*`(.*)/;

/**
 * Follows an adoption's refusal that says to remove a learner, if the clients have left the learner's
 * cluster. The instances stay stopped for the commands that the same line lists next. Returns false if
 * the refusal has no such advice.
 */
export async function removeLeftLearner(
  { world, clients, operator }: Pick<Stage, 'world' | 'clients' | 'operator'>,
  service: Service,
  refusal: string,
): Promise<boolean> {
  const [, hex, rest = ''] = REMOVAL.exec(refusal) ?? [];
  const { learners } = world.stateOf(world.standby).membership;
  const learner = learners.find(id => id.toString(16) === hex);
  if (learner === undefined) return false;
  const follow = async (): Promise<void> => {
    world.note('learner removed by hand');
    await clients.clientOf(world.standby).removeMember(learner);
    for (const step of stepsIn(rest)) await operator.take(service, step, 0);
  };
  await world.services.reduce((work, each) => () => each.whileStopped(work), follow)();
  return true;
}
