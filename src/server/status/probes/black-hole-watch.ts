import type { ErrorLog } from '../../../base/errors/error-log.ts';
import { errorText } from '../../../base/errors/errors.ts';
import type { Logger } from '../../../base/logger.ts';
import { type PathProbe, probePaths } from '../../../base/net/black-hole.ts';
import { startTicking } from '../../../base/util/pause.ts';
import type { Phase } from '../../../status/phase.ts';
import type { Status } from '../status.ts';

const CHECK_MS = 5_000;
const PROBE_INTERVAL_MS = 30_000;
/** The phases in which data must flow. */
const PHASES: readonly Phase[] = [
  'starting',
  'seating',
  'bootstrapping',
  'catching-up',
  'replicating',
  'stalled',
];

interface BlackHoleWatchOptions {
  readonly status: () => Pick<Status, 'phase' | 'verdict' | 'last_errors'>;
  readonly probes: () => Promise<readonly PathProbe[]>;
  readonly errors: Pick<ErrorLog, 'report'>;
  readonly logger: Logger;
}

/**
 * Probes the paths to both clusters while replication is failing. An MTU black hole otherwise shows
 * only as timeouts, whose advice leads to servers that look healthy.
 */
export class BlackHoleWatch {
  readonly #options: BlackHoleWatchOptions;
  #wasFailing = false;
  #nextProbeMs = 0;

  constructor(options: BlackHoleWatchOptions) {
    this.#options = options;
  }

  /** Probes until the signal is aborted. */
  start(signal: AbortSignal): void {
    const ticker = startTicking(() => void this.#check(signal), CHECK_MS);
    signal.addEventListener('abort', ticker.stop);
  }

  /** Never rejects. */
  async #check(signal: AbortSignal): Promise<void> {
    const { status, probes, errors, logger } = this.#options;
    try {
      const wasFailing = this.#wasFailing;
      this.#wasFailing = isFailing(status(), Date.now());
      if (!(wasFailing && this.#wasFailing) || performance.now() < this.#nextProbeMs) return;
      this.#nextProbeMs = performance.now() + PROBE_INTERVAL_MS;
      const { error } = await probePaths(await probes(), signal);
      if (error !== undefined) errors.report(error);
    } catch (error) {
      logger.warn({ reason: errorText(error) }, 'could not test the network for an MTU black hole');
    }
  }
}

/** A start that keeps failing is only a warning, so recent errors count too. */
function isFailing(
  { phase, verdict, last_errors }: ReturnType<BlackHoleWatchOptions['status']>,
  nowMs: number,
): boolean {
  if (!PHASES.includes(phase) || verdict === undefined || verdict.state === 'good') return false;
  const hasRecentError = last_errors.some(({ at }) => nowMs - Date.parse(at) < PROBE_INTERVAL_MS);
  return verdict.state === 'bad' || hasRecentError;
}
