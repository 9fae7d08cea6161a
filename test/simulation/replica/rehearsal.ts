import { recordOn } from './instance.ts';
import type { Stage } from './schedule.ts';

/* `rehearse` and `promote --undo`. `Operator.converge` undoes whatever is still open. */

/** A rehearsal is refused for 30 s after a forwarded write. */
export const QUIET_MS = 31_000;
const STEPS = ['adopting', 'fencing', 'saving', 'seeding'];

/** Returns false if the faults have kept it from beginning. */
export async function rehearse({ world, operator }: Stage): Promise<boolean> {
  const { dice, invariants } = world;
  const { instances } = operator;
  const standby = world.otherThan(invariants.primary);
  const isOpen = (): boolean => instances.some(({ disk }) => recordOn(disk).undo?.promotion);
  world.unused = standby;
  await world.sleep(QUIET_MS);
  for (let attempt = 0; attempt < 3 && !isOpen(); attempt += 1) {
    await operator.rehearse();
    await world.until(isOpen, 10_000);
  }
  world.unused = undefined;
  for (let i = 0; i < 3; i += 1) world.write(dice.pick(standby.members));
  await world.sleep(dice.roll(dice.pick([100, 3_000, 8_000])));
  return isOpen();
}

/** The source is lost during the rehearsal, or at a step of its undo. */
export async function failOverInRehearsal(stage: Stage): Promise<void> {
  const { world, operator, faults } = stage;
  const { dice, invariants } = world;
  if (!(await rehearse(stage))) return;
  if (dice.chance(0.5)) await undoUpTo(stage);
  for (const member of invariants.primary.members) faults.crashMember(member, 25_000);
  for (let attempt = 0; attempt < 6 && !(await operator.failOver()); attempt += 1)
    await world.sleep(500);
  await world.sleep(5_000);
}

export async function undoUpTo({ world, operator }: Stage, step?: string): Promise<void> {
  const event = `after undo ${step ?? world.dice.pick(STEPS)}`;
  const before = world.countOf(event);
  void operator.undo(operator.active);
  await world.until(() => world.countOf(event) > before, 10_000, 5);
}
