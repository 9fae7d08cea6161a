import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { pause } from '../../base/util/pause.ts';
import { printable } from '../../base/util/printable.ts';
import type { Status } from '../../server/status/status.ts';
import { describeFailbackStep, hasOutcome } from '../../server/status/text/failback-text.ts';
import type { FailbackStatus } from '../../status/switchover-status.ts';
import { fetchStatus } from '../inspect/status.ts';
import { isCopying, type Polled, StepPrinter } from '../service/follow.ts';
import { print } from '../terminal/print.ts';
import { ServiceTasks } from '../terminal/progress.ts';
import { sameFailback } from './follow.ts';

/* Follows a failback that has left the overwrite to replication, which may run in another process. */

const POLL_MS = 250;
/** A service polls the clusters every second. One that has not turned by then never will. */
const TURN_MS = 15_000;
/** Long enough for a source that wants its members connected for five seconds before it adds one. */
const START_MS = 60_000;
/** A service that has stopped fails these at once, but a busy one takes a timeout for each. */
const MAX_MISSED_POLLS = 4;
const IN_FLIGHT_MS = 3_000;

interface Watching {
  /** Returns the status of the pair's active instance, or undefined if none responds. */
  readonly readService: () => Promise<Status | undefined>;
  readonly signal: AbortSignal;
}

interface Reversal {
  readonly failback: FailbackStatus;
  /** Why the old source is not being overwritten, if it is not. */
  readonly obstacle?: string;
}

/**
 * Waits while the active instance seeds the old source and applies the changes made meanwhile, unless
 * it does not begin, or the failback is rolled back. Throws if replication has stopped.
 *
 * @param server has the failback
 */
export async function followReversal(
  server: Polled,
  first: FailbackStatus,
  watching: Watching,
): Promise<Reversal> {
  if (first.step === 'rolled-back') return { failback: first };
  // If this command is interrupted, the next one may run on another host.
  if (first.saved)
    print(process.stderr, [`The old primary's data is in ${printable(first.saved.folder)}`]);
  const reversal = await awaitReplication(server, first, watching);
  if (reversal.obstacle !== undefined)
    print(process.stderr, [
      `The old primary is not being overwritten yet, because ${printable(reversal.obstacle)}.`,
    ]);
  return reversal;
}

async function awaitReplication(
  server: Polled,
  first: FailbackStatus,
  { readService, signal }: Watching,
): Promise<Reversal> {
  let failback = first;
  const stalled = (obstacle: string): Reversal => ({ failback, obstacle });
  using steps = new StepPrinter(process.stderr);
  using tasks = new ServiceTasks();
  const startedMs = performance.now();
  let copyingMs = startedMs;
  let pollsLeft = 0;
  let backlogEnd: number | undefined;
  for (; ; await pause(POLL_MS, signal)) {
    if (!hasOutcome(failback)) failback = await refresh(server, failback);
    if (failback.step === 'rolled-back') return { failback };
    const isSeeded = failback.step === 'completed';
    const status = await readService();
    signal.throwIfAborted();
    tasks.update(status);
    pollsLeft = status === undefined ? pollsLeft - 1 : MAX_MISSED_POLLS;
    if (status === undefined && pollsLeft > 0) continue;
    const hasTurned = status?.direction?.source === failback.to;
    if (isSeeded && !hasTurned) return { failback };
    if (isSeeded && status?.phase === 'replicating') {
      // The target is fixed, because the lag behind a busy cluster may never be zero.
      backlogEnd ??= status.positions.confirmed + status.lag.entries;
      if (status.positions.confirmed >= backlogEnd) return { failback };
    }
    if (status === undefined) return stalled('no running etcd-syncer was found');
    refuseUnsavedWrites(status, performance.now() - startedMs);
    // The service downloads a whole snapshot before its first write to the old source.
    if (hasTurned && isCopying(status)) copyingMs = performance.now();
    const waitedMs = performance.now() - copyingMs;
    if (!hasTurned && waitedMs > TURN_MS)
      return stalled(`the running etcd-syncer ${status.version} has not reversed its direction`);
    if (failback.step === 'reversing' && waitedMs > START_MS)
      return stalled(
        `the reverse direction has not started: ${status.last_errors.at(-1)?.message ?? status.verdict?.text}`,
      );
    const { verdict } = status;
    if (hasTurned && verdict?.state === 'bad')
      steps.show(`waiting, see \`etcd-syncer status\`${verdict.code ? ` (${verdict.code})` : ''}`);
    else steps.showStep(describeStep(failback, status));
  }
}

/** The failback needs its server no longer, so an outage is left to the polls of the active instance. */
async function refresh(server: Polled, known: FailbackStatus): Promise<FailbackStatus> {
  try {
    return sameFailback(await fetchStatus(server), known);
  } catch (error) {
    if (toSyncerError(error).code !== 'STATUS_UNREACHABLE') throw error;
    return known;
  }
}

/** The service keeps repeating this error. One from just after the save may predate it. */
function refuseUnsavedWrites({ last_errors }: Status, waitedMs: number): void {
  const code = 'FAILBACK_UNSAVED_WRITES';
  const latest = last_errors.findLast(each => each.code === code);
  if (latest !== undefined && Date.now() - Date.parse(latest.at) < waitedMs - IN_FLIGHT_MS)
    throw new SyncerError(code, latest.message);
}

function describeStep(failback: FailbackStatus, status: Status): string {
  const { phase, direction } = status;
  if (direction?.source !== failback.to) return describeFailbackStep(failback);
  if (phase === 'replicating' || hasOutcome(failback))
    return 'applying the changes made during the copy';
  return describeFailbackStep(isCopying(status) ? { ...failback, step: 'seeding' } : failback);
}
