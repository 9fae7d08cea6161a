import { ok } from 'node:assert/strict';
import type { PromotionStatus } from '../../../src/promotion/types.ts';
import type { Status } from '../../../src/server/status/status.ts';
import type { Program } from '../../kit/program.ts';
import type { Instance } from './instance.ts';
import type { World } from './world.ts';

const DRY_RUN = ['promote', '--accept-loss', '--dry-run', '--json'];

/** "Can fail over" may take time to notice a fault, but must then agree with a dry run. */
export async function checkFailoverAnswer(world: World): Promise<void> {
  if (!world.conditions.dryRuns) return;
  for (const instance of world.instances)
    await world.eventually(`${instance.name}'s status to agree with a dry run`, () =>
      assertAgreement(world, instance),
    );
}

async function assertAgreement(world: World, instance: Instance): Promise<void> {
  if (!instance.isRunning) return;
  const run = async (args: readonly string[]): Promise<Program> => {
    const command = instance.command(args);
    await world.until(`\`${args.join(' ')}\` to end`, () => !command.isRunning);
    await command.exited();
    return command;
  };
  const status = await run(['status', '--json']);
  const { failover }: Status = JSON.parse(status.stdout || '{}');
  ok(failover, `status has no answer: ${status.stderr}`);
  const dryRun = await run(DRY_RUN);
  const code = await dryRun.exited();
  const output = (dryRun.stdout + dryRun.stderr).replaceAll(/\s+/g, ' ');
  ok(!output.includes('INTERNAL'), `the dry run has an internal error: ${output}`);
  if (failover.answer === 'unknown') {
    ok(world.isDisturbed, `an undisturbed pair cannot tell: ${failover.reason}`);
    return;
  }
  const report: PromotionStatus | undefined = code === 0 ? JSON.parse(dryRun.stdout) : undefined;
  // A promoted pair repeats its report.
  const wouldFailOver = report?.dry_run === true && report.promoted_at === undefined;
  ok(
    wouldFailOver === (failover.answer === 'yes'),
    `status says ${JSON.stringify(failover)}, but the dry run exits with ${code}: ${output}`,
  );
}
