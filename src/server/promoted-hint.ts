import { errorText } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { decidePrimary, unseen } from '../../clusters/primary/decide.ts';
import { readClusterView } from '../../clusters/primary/read.ts';
import type { ModeContext } from '../../server/mode.ts';
import { openStandby } from '../membership/standby-client.ts';

/** Each check may cost the destination a login. */
const RECHECK_MS = 30_000;
const ADVICE =
  'the primary record names the destination as the primary, so it needs no promotion. If a failback or switchover has made the source its standby, start that cluster: etcd-syncer reverses the direction once both clusters respond (see docs/reference/replica-mode.md). If the source is gone for good, see docs/reference/failback.md';

/**
 * Explains why an empty data directory cannot identify its source: that cluster may have become the
 * standby, which has no leader without etcd-syncer.
 */
export class ReversalHint {
  /** undefined unless the destination says that it is the primary. */
  advice: string | undefined;
  readonly #context: ModeContext;
  #dueMs = 0;

  constructor(context: ModeContext) {
    this.#context = context;
  }

  /** Never rejects. */
  async check(): Promise<void> {
    if (performance.now() < this.#dueMs) return;
    this.#dueMs = performance.now() + RECHECK_MS;
    const { config, logger, signal } = this.#context;
    try {
      using access = await openStandby(this.#context);
      const destination = await orAborted(
        readClusterView(access.client, config.checkpointPrefix),
        signal,
      );
      const { primary } = decidePrimary({ source: unseen(), destination });
      const isPrimary = primary === 'destination' && destination.follows.length === 0;
      if (isPrimary && this.advice === undefined) logger.warn(ADVICE);
      this.advice = isPrimary ? ADVICE : undefined;
    } catch (error) {
      logger.debug({ reason: errorText(error) }, "could not read the destination's primary record");
    }
  }
}
