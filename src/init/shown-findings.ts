import type { Finding } from '../base/errors/finding.ts';
import { DISK_SPACE_CHECK, HISTORY_CHECK } from '../preflight/sizing.ts';
import { waitingForFirstWrite } from '../replica/adopt/refusals.ts';

/** The operator plans the disk by these, so --verbose shows them even if they pass. */
const SIZING_CHECKS = [DISK_SPACE_CHECK, HISTORY_CHECK];
/** Their notices describe a default, a source that was not chosen, or a test that needs the learner. */
const ROUTINE_CHECKS = ['operators', 'without a seat', 'source reaches us'];

/** `init` prints every finding of `preflight`, except those that are known to need no action. */
export function isShownByInit({ check, state, code }: Finding): boolean {
  // `init` prints the commands for this among its next steps.
  if (code === 'DEST_REVISION_LOW') return false;
  if (state === 'ok') return SIZING_CHECKS.includes(check);
  return state === 'error' || state === 'warning' || !ROUTINE_CHECKS.includes(check);
}

/** True if replication would not start. Until its first write, a primary has no key to replicate. */
export function isFault({ state, code, text }: Finding): boolean {
  if (code === 'ADOPTION_WAITING') return text !== waitingForFirstWrite().message;
  return state === 'error';
}
