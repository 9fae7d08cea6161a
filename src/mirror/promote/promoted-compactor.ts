import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause, startRepeating } from '../../base/util/pause.ts';
import { isPromoted, readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import { type Permit, requirePermit } from '../../clusters/overwrite/gate.ts';
import type { RunContext } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { Config } from '../../config/options.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { compactAt } from '../../etcd/client/is-compacted.ts';
import { findOtherTenant, POLL_MS, RETRY_MS, UsageReader } from '../pipeline/compaction-steps.ts';
import { HistoryBudget } from '../pipeline/history-budget.ts';

/** Below this share of the quota, the history is left to the cluster's clients and its own compactor. */
const NEAR_QUOTA = 1 / 2;

/**
 * Continues --compact-standby at a promoted cluster, for as long as that is the primary. Its members
 * were set up as a standby's, so nothing else may keep its history from filling its quota.
 */
export class PromotedCompactor {
  readonly #context: RunContext;
  readonly #promoted: () => Config | undefined;

  /** @param promoted returns the options whose destination is the primary, if a promotion made it that */
  constructor(context: RunContext, promoted: () => Config | undefined) {
    this.#context = context;
    this.#promoted = promoted;
  }

  start(): AsyncDisposable {
    return startRepeating(async signal => {
      const config = this.#promoted();
      if (!config?.compactStandby) return;
      try {
        await orAborted(this.#follow(config, signal), signal);
      } catch (error) {
        if (signal.aborted || this.#promoted() !== config) return;
        const { code, message: reason } = toSyncerError(error);
        // The status reports an outage, during which another process may have replaced this primary.
        if (code === 'DEST_UNREACHABLE')
          this.#context.logger.debug({ reason }, 'could not compact');
        else this.#report(`could not compact the promoted cluster: ${reason}`);
        await pause(RETRY_MS, signal).catch(() => undefined);
      }
    }, POLL_MS);
  }

  async #follow(config: Config, signal: AbortSignal): Promise<void> {
    const context = { ...this.#context, config };
    using client = await destinationCluster(context).connect();
    const [reader, budget] = [new UsageReader(context), new HistoryBudget()];
    const isPrimary = (): boolean => this.#promoted() === config && !signal.aborted;
    for (; isPrimary(); await pause(POLL_MS, signal)) {
      const usage = await reader.read(client);
      const revision = budget.observe(usage);
      if (revision === undefined) continue;
      budget.renew(usage);
      if (usage.bytes < NEAR_QUOTA * usage.quotaBytes) continue;
      const permit = await askGate(client, config);
      if (!isPrimary()) return;
      if (typeof permit === 'string')
        this.#report(
          `did not compact the promoted cluster, because ${permit}. It has used half of its quota: start its members with --auto-compaction-retention`,
        );
      else if (await compactAt(permit.writer(client), revision))
        context.logger.info(
          { revision },
          'compacted the promoted cluster, which is near its quota',
        );
    }
  }

  #report(text: string): void {
    this.#context.errors.report(new SyncerError('DEST_NOT_COMPACTED', text));
  }
}

/**
 * Asks the cluster, because the promotion may have been undone, and another pair may have begun.
 * Returns the reason if it must not be compacted.
 */
async function askGate(client: EtcdClient, config: Config): Promise<Permit<'promotion'> | string> {
  const { clusterId, checkpoints } = await readClusterCheckpoints(client, config.checkpointPrefix);
  const [only, another] = checkpoints;
  if (another !== undefined) return "it has another pair's checkpoint";
  if (!isPromoted(only)) return 'it has no record of its promotion';
  return (
    (await findOtherTenant(client, keyFilterOf(config), only)) ??
    requirePermit({ kind: 'promotion', clusterId, checkpoint: only }, 'DEST_NOT_COMPACTED')
  );
}
