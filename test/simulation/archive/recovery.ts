import { adviceIn, stepsIn } from '../world/advice.ts';
import type { Service } from '../world/service.ts';
import type { Stage } from '../world/stage.ts';
import type { Auditor } from './auditor.ts';

const POLL_MS = 3_000;
/** A service that has lost a race for the archive steps down for five minutes. */
const RECOVERY_MS = 420_000;
/** A slice and its upload take less. */
const SHIPPING_MS = 12_000;
const REMEDIES = ['resync', 'reset'];

/** Follows the printed advice until the archive has the primary's last write, and then audits it. */
export async function recoverArchive(stage: Stage, auditor: Auditor): Promise<void> {
  const { world } = stage;
  const startMs = world.now;
  for (;;) {
    const problem = (await attend(stage, auditor)) ?? (await findMissingWrite(stage, auditor));
    if (problem === undefined) return await auditor.audit();
    if (world.now > startMs + RECOVERY_MS) throw new Error(`dead end of the archive: ${problem}`);
    await world.sleep(POLL_MS + Math.round((world.now - startMs) / 8));
  }
}

/** Returns undefined if a service ships the archive without a problem. */
async function attend(stage: Stage, auditor: Auditor): Promise<string | undefined> {
  let problem = '';
  for (const service of stage.world.services) {
    const status = await auditor.poll(service);
    const isShipping = status?.state === 'shipping' && status.problem === undefined;
    if (isShipping && (status.loss_seconds ?? Infinity) <= 2 * status.interval_seconds)
      return undefined;
    problem += `\n  ${service.name}: ${await followAdvice(stage, service)} ${JSON.stringify(status)}`;
  }
  return problem;
}

/** Returns the advice. */
async function followAdvice({ world, operator, judge }: Stage, service: Service): Promise<string> {
  const { code, text, steps } = adviceIn(await service.run(['status', '--json']), service.lastExit);
  world.log(service, `status: ${text}`);
  judge.diagnosed(code);
  const explained = code && steps.length === 0 ? (await service.run(['explain', code])).stdout : '';
  const step = [...steps, ...stepsIn(explained)].find(({ args }) =>
    REMEDIES.includes(args[0] ?? ''),
  );
  if (step !== undefined) await operator.take(service, step);
  return text.replaceAll('\n', ' ');
}

async function findMissingWrite(stage: Stage, auditor: Auditor): Promise<string | undefined> {
  const { world, clients } = stage;
  if (!(await clients.write())) return 'the primary accepts no write';
  const { revision } = world.stateOf(world.primary).store;
  await world.sleep(SHIPPING_MS);
  const problem = await attend(stage, auditor);
  if (problem !== undefined) return problem;
  const newest = await auditor.newestRevision();
  return newest >= revision ? undefined : `it ends at revision ${newest}, before ${revision}`;
}
