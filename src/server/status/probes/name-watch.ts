import { errorText } from '../../../base/errors/errors.ts';
import { WarningThrottle } from '../../../base/errors/warning-throttle.ts';
import type { Logger } from '../../../base/logger.ts';
import type { KnownAddresses, Resolver } from '../../../base/net/resolver.ts';
import { startTicking } from '../../../base/util/pause.ts';
import { SerialQueue } from '../../../base/util/serial-queue.ts';
import { describeNameProblem } from '../../../status/dns-status.ts';
import type { AtomicFile } from '../../../storage/data-dir/atomic-file.ts';

const REFRESH_MS = 30_000;
/** How soon a new host, such as that of a newly active instance, is looked up. */
const POLL_MS = 1_000;

interface NameWatchOptions {
  readonly resolver: Resolver;
  readonly file: AtomicFile<KnownAddresses>;
  /** The hosts that a promotion may need, even if replication does not dial them. */
  readonly hosts: () => readonly string[];
  readonly logger: Logger;
}

/**
 * Keeps the last good addresses current and stores them for the next process, until the result is
 * disposed. Logs failed look-ups. The data directory must be locked.
 */
export async function watchNames(options: NameWatchOptions): Promise<AsyncDisposable> {
  const { resolver, file, hosts, logger } = options;
  const warnings = new WarningThrottle();
  const writes = new SerialQueue();
  const store = async (): Promise<void> => {
    try {
      await file.writeIfChanged(resolver.known);
    } catch (error) {
      // Replication does not need the file, and the next look-up tries again.
      if (warnings.shouldWarn(file.path)) logger.warn({ code: 'DATA_DIR' }, errorText(error));
    }
  };
  const onChange = (): void => {
    for (const problem of resolver.problems) {
      if (warnings.shouldWarn(problem.name))
        logger.warn({ code: 'DNS_FAILED' }, describeNameProblem(problem));
    }
    void writes.run(store);
  };

  let last = { hosts: '', atMs: Number.NEGATIVE_INFINITY };
  const refreshIfDue = async (): Promise<void> => {
    const current = hosts();
    if (current.join() === last.hosts && performance.now() - last.atMs < REFRESH_MS) return;
    last = { hosts: current.join(), atMs: performance.now() };
    await resolver.refresh(current);
  };

  await refreshIfDue();
  const subscription = resolver.onChange(onChange);
  // Look-ups may have ended before the directory was locked.
  if (Object.keys(resolver.known).length > 0) onChange();
  const ticker = startTicking(() => void refreshIfDue(), POLL_MS);
  return {
    async [Symbol.asyncDispose]() {
      ticker.stop();
      subscription[Symbol.dispose]();
      await writes.idle();
    },
  };
}
