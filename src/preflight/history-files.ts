import { errorText } from '../base/errors/errors.ts';
import { type Finding, ok, unknown, warning } from '../base/errors/finding.ts';
import { withTask } from '../base/tasks.ts';
import { formatCountOf } from '../base/util/units.ts';
import { describeDamage, findDamage, partsOf } from '../history/replay/verify.ts';
import { listTimelines } from '../history/store/layout.ts';

const CHECK = 'history files';

/** Verifies the history in `root`, if there is one. Damage is no error, because `run` can still start. */
export async function checkHistoryFiles(root: string, signal: AbortSignal): Promise<Finding[]> {
  const findings: Finding[] = [];
  try {
    const parts = partsOf(await listTimelines(root));
    for (const part of parts) {
      const damage = await withTask('verifying the history', () => findDamage(part, signal));
      if (damage) findings.push(warning(CHECK, 'HISTORY_DAMAGED', describeDamage(damage)));
    }
    if (parts.length === 0 || findings.length > 0) return findings;
    return [ok(CHECK, `no damage in ${formatCountOf(parts.length, 'base')} and the later entries`)];
  } catch (error) {
    signal.throwIfAborted();
    return [...findings, unknown(CHECK, `could not read the history: ${errorText(error)}`)];
  }
}
