import { findExposure } from '../../../status/access-status.ts';
import { type Assessment, capitalize } from '../../../status/assessment.ts';
import type { Phase } from '../../../status/phase.ts';
import type { Status } from '../status.ts';

const WRITING_PHASES: readonly Phase[] = ['bootstrapping', 'catching-up', 'replicating', 'stalled'];

/**
 * A standby that is more open than its primary is bad. Another fault comes first, unless it is the
 * stall that waiting keys cause.
 */
export function withExposure(assessment: Assessment, { phase, auth_held }: Status): Assessment {
  const exposure = WRITING_PHASES.includes(phase) ? findExposure(auth_held) : undefined;
  if (exposure === undefined) return assessment;
  const { keysWait, problem, remedy } = exposure;
  const isCaused = keysWait && assessment.side === 'destination';
  if (assessment.state === 'bad' && !isCaused) return assessment;
  return {
    kind: problem,
    state: 'bad',
    side: 'destination',
    code: 'AUTH_HELD',
    text: keysWait ? `Keys wait, because ${problem}` : capitalize(problem),
    detail: '',
    action: `${capitalize(remedy)}.`,
  };
}
