import { until } from '../../kit/until.ts';
import type { Drill, Findings } from '../findings.ts';
import { Clients, type Counts, missingClientTools, type Validation } from './clients.ts';
import { standbyEndpoints, standbyLeader, startPair } from './deployment.ts';
import { type Scenario, STEPS } from './steps.ts';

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

/** Clients of both clusters must see a single etcd, as checked by etcd's own validators. */
export const robustness: Drill = {
  name: 'robustness',
  about:
    "replica mode under etcd's linearizability and watch validators, with kills and a promotion",
  missingTools: missingClientTools,
  async run(options, findings) {
    await using clients = await Clients.start();
    await using pair = await startPair(options);
    const scenario: Scenario = { pair, clients, findings, formerLeaderDirs: [] };
    try {
      for (const [name, step] of STEPS) {
        console.error(`  ${name}`);
        await step(scenario);
      }
      console.error('  validate');
      await validate(scenario);
    } catch (error) {
      console.error(`the end of etcd-syncer's log:\n${pair.syncer.output.slice(-4_000)}`);
      throw error;
    }
    if (!findings.passed) console.error(clients.log);
  },
};

async function validate({ pair, clients, findings, formerLeaderDirs }: Scenario): Promise<void> {
  const endpoints = standbyEndpoints(pair);
  findings.figure('revisions', await clients.send('stop', { endpoints }));
  const { successes, failures } = await clients.send('progress', {});
  const locks = Object.entries(successes).filter(([name]) => name.endsWith('-lock'));
  findings.figure('locks acquired', listed(Object.fromEntries(locks)));
  findings.figure('errors seen by clients', listed(failures));

  const dataDirs = [...formerLeaderDirs, (await standbyLeader(pair)).dataDir];
  const validation = await clients.send('validate', { dataDirs });
  reportHistory(validation, findings);
  reportControls(validation, findings);

  await until(async () => {
    const hashes = await Promise.all(endpoints.map(url => pair.hashOf(url)));
    if (new Set(hashes.map(hash => JSON.stringify(hash))).size === 1) return true;
    throw new Error(JSON.stringify(hashes));
  }, "equal hashes at the standby's members");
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
function reportControls(validation: Validation, findings: Findings): void {
  const { staleRead, missingEvent, wrongOldRead } = validation;
  for (const [what, result, expected] of [
    ['a stale read', staleRead.linearization, 'Failure: illegal'],
    ['a missing watch event', missingEvent.watch, 'Failure: broke Reliable'],
    ['a wrong read at a revision', wrongOldRead.serializable, "Failure: response didn't match"],
  ] as const) {
    const shown = result.split(' - ')[0] || 'skipped';
    findings.check(`control: ${what} is rejected`, result.startsWith(expected), shown);
  }
}

function listed(counts: Counts): string {
  const entries = Object.entries(counts).map(([name, count]) => `${name}: ${count}`);
  return entries.join('; ') || 'none';
}
