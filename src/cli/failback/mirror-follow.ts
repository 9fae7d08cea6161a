import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { pause } from '../../base/util/pause.ts';
import { readProgress } from '../../mirror/failback/failback.ts';
import type { Pair } from '../../mirror/failback/pair.ts';
import type { Status } from '../../server/status/status.ts';
import { isCopying, StepPrinter } from '../service/follow.ts';
import { ServiceTasks } from '../terminal/progress.ts';

const POLL_MS = 250;
/** A service polls the clusters every second. One that has not turned by then never will. */
const TURN_MS = 15_000;
/** Long enough for a source that wants its members connected for five seconds before it adds one. */
const START_MS = 60_000;
/** A service that has stopped fails these at once, but a busy one takes a timeout for each. */
const MAX_MISSED_POLLS = 4;
const IN_FLIGHT_MS = 3_000;

/** Returns the status of the pair's running etcd-syncer, or undefined if none responds. */
export type ReadService = () => Promise<Status | undefined>;

/**
 * Waits while the running etcd-syncer seeds the old source and applies the changes made meanwhile.
 * Returns undefined once that is done, or else why it has not begun.
 * Throws if the failback was aborted, or replication has stopped.
 */
export async function followReversal(
  pair: Pair,
  readService: ReadService,
  signal: AbortSignal,
): Promise<string | undefined> {
  using steps = new StepPrinter(process.stderr);
  using tasks = new ServiceTasks();
  const startedMs = performance.now();
  let copyingMs = startedMs;
  let pollsLeft = 0;
  let backlogEnd: number | undefined;
  for (; ; await pause(POLL_MS, signal)) {
    const progress = await readProgress(pair).catch((error: unknown) => {
      steps.show(`waiting for the old primary: ${errorText(error)}`);
      return 'seeding';
    });
    if (progress === 'aborted')
      throw new SyncerError('FAILBACK_FAILED', 'the failback was aborted');
    const status = await readService();
    tasks.update(status);
    pollsLeft = status === undefined ? pollsLeft - 1 : MAX_MISSED_POLLS;
    if (status === undefined && pollsLeft > 0) continue;
    const hasTurned = status?.direction?.source === pair.promoted.clusterId.toString(16);
    if (progress === 'done' && !hasTurned) return undefined;
    if (progress === 'done' && status?.phase === 'replicating') {
      // The target is fixed, because the lag behind a busy cluster may never be zero.
      backlogEnd ??= status.positions.confirmed + status.lag.entries;
      if (status.positions.confirmed >= backlogEnd) return undefined;
    }
    if (status === undefined) return 'no etcd-syncer is running at --http-url';
    refuseUnsavedWrites(status, performance.now() - startedMs);
    // The service downloads a whole snapshot before its first write to the old source.
    if (hasTurned && isCopying(status)) copyingMs = performance.now();
    const waitedMs = performance.now() - copyingMs;
    if (!hasTurned && waitedMs > TURN_MS)
      return `the running etcd-syncer ${status.version} has not reversed its direction`;
    if (progress === 'waiting' && waitedMs > START_MS)
      return `the reverse direction has not started: ${status.last_errors.at(-1)?.message ?? status.verdict?.text}`;
    if (hasTurned) steps.show(describeStep(status));
  }
}

/** The service keeps repeating this error. One from just after the save may predate it. */
function refuseUnsavedWrites({ last_errors }: Status, waitedMs: number): void {
  const code = 'FAILBACK_UNSAVED_WRITES';
  const latest = last_errors.findLast(each => each.code === code);
  if (latest !== undefined && Date.now() - Date.parse(latest.at) < waitedMs - IN_FLIGHT_MS)
    throw new SyncerError(code, latest.message);
}

function describeStep(status: Status): string {
  const { verdict } = status;
  if (verdict?.state === 'bad')
    return `waiting, see \`etcd-syncer status\`${verdict.code ? ` (${verdict.code})` : ''}`;
  if (status.phase === 'replicating') return 'applying the changes made during the copy';
  return isCopying(status)
    ? "copying the promoted cluster's data to the old primary"
    : 'reversing the direction';
}
