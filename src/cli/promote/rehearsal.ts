import { printable } from '../../base/util/printable.ts';
import type { PromotionRequest, PromotionStatus } from '../../server/promotion/types.ts';
import { confirm } from '../terminal/confirm.ts';
import { runnable } from '../terminal/runnable.ts';
import type { PromotionMethod } from './fence.ts';
import { destinationText } from './report.ts';

/** Shows the plan of a rehearsal, asks, and starts it. It never fences the source. */
export async function rehearse(
  method: PromotionMethod,
  request: PromotionRequest,
  flags: { readonly yes?: boolean },
  hasFence: boolean,
): Promise<PromotionStatus> {
  const notFenced = { text: '--fence-command was not run, because this is a rehearsal' };
  const status = request.dryRun
    ? await method.promote(request)
    : await confirmAndStart(method, request, flags);
  return hasFence ? { ...status, warnings: [...status.warnings, notFenced] } : status;
}

async function confirmAndStart(
  method: PromotionMethod,
  request: PromotionRequest,
  flags: { readonly yes?: boolean },
): Promise<PromotionStatus> {
  process.stderr.write('Checking that the standby is ready for a rehearsal.\n');
  const plan = await method.assess({ ...request, dryRun: true, check: false });
  if (!plan.ready || plan.error !== undefined) return { ...plan, dry_run: false, step: 'refused' };
  const lines = [
    `A rehearsal makes ${destinationText(plan)} writable, and stops updating it until \`etcd-syncer promote --undo\`.`,
    ...plan.warnings.map(({ text }) => `  warning: ${text}`),
  ];
  process.stderr.write(`${lines.map(runnable).map(printable).join('\n')}\n`);
  await confirm('Start the rehearsal?', flags);
  return await method.promote(request);
}
