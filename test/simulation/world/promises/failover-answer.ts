import { adviceIn } from '../advice.ts';
import type { Outcome } from '../process.ts';
import type { Service } from '../service.ts';
import type { World } from '../world.ts';

/** The status may be a poll behind, so a single failure proves nothing. */
const MAX_FAILURES = 3;
const PAUSE_MS = 3_000;

/**
 * "Can fail over" is true. Runs a plain failover or its dry run, and again for as long as the status
 * had promised that it works. Call this only while no accident is in progress.
 */
export async function holdToAnswer(
  world: World,
  service: Service,
  failOver: () => Promise<Outcome>,
): Promise<Outcome> {
  for (let failures = 1; ; failures += 1) {
    const { status } = adviceIn(await service.run(['status', '--json']));
    const outcome = await failOver();
    const { exitCode, stderr } = outcome;
    if (status?.failover?.answer !== 'yes') return outcome;
    world.note(`can fail over: ${outcome.code ?? exitCode ?? 'killed'}`, service);
    if (exitCode === 0 || exitCode === undefined) return outcome;
    if (failures === MAX_FAILURES)
      throw new Error(`${service.name} says that it can fail over, but: ${stderr}`);
    await world.sleep(PAUSE_MS);
  }
}
