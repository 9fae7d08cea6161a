import { modeFacts } from '../../config/mode-facts.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import type { Status } from '../../server/status/status.ts';
import { confirm, type Terminal } from '../terminal/confirm.ts';
import { print } from '../terminal/print.ts';
import type { PromotionMethod } from './fence.ts';
import { unsafePlanLines } from './report.ts';

/** False if the service's status rules out the question, which saves stopped clients a dry run. */
export function mayCloseRecord({ mode, destination, restarts = [] }: Status): boolean {
  const hasLocks = restarts.some(({ kind }) => kind === 'locks');
  return (
    !modeFacts({ mode }).sharesRevisions && (hasLocks || destination.revision_state !== 'high')
  );
}

/**
 * Asks before a planned promotion makes gateways hold their clients, since there is still time to
 * avoid that. Released scripts pass no --yes, so anything that suggests a script goes ahead.
 * Throws INTERRUPTED if the operator declines.
 */
export async function confirmPlanned(
  method: Pick<PromotionMethod, 'assess'>,
  request: PromotionRequest,
  flags: { readonly yes?: boolean; readonly json?: boolean },
  terminal: Terminal = { input: process.stdin, output: process.stdout },
): Promise<void> {
  const isAttended = terminal.input.isTTY && terminal.output.isTTY && !flags.json;
  if (!isAttended || flags.yes || request.dryRun || request.acceptLoss) return;
  const plan = await method.assess({ ...request, dryRun: true, check: false });
  if (!plan.warnings.some(({ kind }) => kind === 'record-would-close')) return;
  print(terminal.output, unsafePlanLines(plan));
  await confirm('Promote anyway?', flags, terminal);
}
