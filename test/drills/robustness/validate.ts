import type { Findings } from '../findings.ts';
import type { Counts, Validation } from './clients.ts';
import { standbyEndpoints } from './deployment.ts';
import type { Scenario } from './steps.ts';

const REQUEST_KINDS = [
  'put',
  'get',
  'range',
  'rangeAtRevision',
  'delete',
  'txn',
  'leaseGrant',
  'leaseRevoke',
  'compact',
];

interface Run {
  /** The WALs that give the order of writes: see clients/persisted.go. */
  readonly dataDirs: readonly string[];
  readonly hasStaleRead: boolean;
  /** The number of promotions and switchovers. */
  readonly roleChanges: number;
}

/** Stops the clients and validates their history. */
export async function validate(
  { pair, clients, findings }: Scenario,
  { dataDirs, hasStaleRead, roleChanges }: Run,
): Promise<void> {
  findings.figure('revisions', await clients.send('stop', { endpoints: standbyEndpoints(pair) }));
  const { successes, failures } = await clients.send('progress', {});
  const locks = Object.entries(successes).filter(([name]) => name.endsWith('-lock'));
  findings.figure('locks acquired', listed(Object.fromEntries(locks)));
  findings.figure('errors seen by clients', listed(failures));

  const validation = await clients.send('validate', { dataDirs });
  const { primaryRecords } = validation;
  // An election during a promotion can repeat the write.
  findings.check('writes of the primary record', primaryRecords >= roleChanges, primaryRecords);
  reportHistory(validation, findings);
  reportControls(validation, findings, hasStaleRead);
}

function reportHistory(validation: Validation, findings: Findings): void {
  const { answered, unacknowledged, watches, events, violations, history } = validation;
  const isComplete = REQUEST_KINDS.every(kind => kind in answered);
  findings.check('answered requests of every kind', isComplete, listed(answered));
  findings.figure('writes with an unknown outcome', unacknowledged);
  findings.figure('watches, events', `${watches}, ${events}`);
  // A validator that was skipped reports no error, so each has to report success.
  for (const [what, result] of [
    ['assumptions of the model', history.assumptions],
    ['linearizability', history.linearization],
    ['watch guarantees', history.watch],
    ['reads at a revision', history.serializable],
  ] as const) {
    findings.check(what, result === 'Success', result || 'skipped');
  }
  findings.none('overlapping locks, lost leases, stalled watches', violations);
  findings.figure('seconds to validate', history.seconds.toFixed(1));
}

/** Each control has to be rejected for its own defect. A timeout does not count. */
function reportControls(validation: Validation, findings: Findings, hasStaleRead: boolean): void {
  const { staleRead, missingEvent, wrongOldRead } = validation;
  for (const [what, result, expected] of [
    ['a stale read', staleRead.linearization, 'Failure: illegal'],
    ['a missing watch event', missingEvent.watch, 'Failure: broke Reliable'],
    ['a wrong read at a revision', wrongOldRead.serializable, "Failure: response didn't match"],
  ] as const) {
    if (what === 'a stale read' && !hasStaleRead) continue;
    const shown = result.split(' - ')[0] || 'skipped';
    findings.check(`control: ${what} is rejected`, result.startsWith(expected), shown);
  }
}

function listed(counts: Counts): string {
  const entries = Object.entries(counts).map(([name, count]) => `${name}: ${count}`);
  return entries.join('; ') || 'none';
}
