import { startTask } from '../../base/tasks.ts';
import type { EtcdClient } from './etcd-client.ts';
import { isDeadlineExceeded } from './grpc-errors.ts';
import type { MemberMetrics } from './member-metrics.ts';

export const REVISION_METRIC = 'etcd_debugging_mvcc_current_revision';
export const APPLIED_METRIC = 'etcd_server_proposals_applied_total';
export const COMMITTED_METRIC = 'etcd_server_proposals_committed_total';

type Sampled = Pick<EtcdClient, 'endpoint' | 'metrics'>;

/**
 * Counts the samples in which a member installs a snapshot, or works on entries that were already
 * committed at its previous sample. Keeping up with new writes is not progress.
 */
export class CatchUpMeter {
  readonly #previous = new Map<string, { readonly committed: number; readonly done: number }>();
  #count = 0;

  /** For `whileAdvancing`. */
  get progress(): number | undefined {
    return this.#count || undefined;
  }

  /** Returns whether the member at `url` has advanced, or undefined if that takes a second sample. */
  sample(url: string, metrics: MemberMetrics): boolean | undefined {
    const applied = metrics.value(APPLIED_METRIC) ?? 0;
    // The applied index moves only after a whole batch of entries, but the revision with each.
    const done = applied + (metrics.value(REVISION_METRIC) ?? 0);
    const before = this.#previous.get(url);
    this.#previous.set(url, { committed: metrics.value(COMMITTED_METRIC) ?? 0, done });
    const isApplying = before && applied < before.committed && done !== before.done;
    const hasAdvanced = metrics.isInstallingSnapshot || isApplying;
    if (hasAdvanced) this.#count += 1;
    return hasAdvanced;
  }

  /** Samples the client's current endpoint. A member that cannot be read shows no progress. */
  sampleAt(client: Sampled): Promise<boolean | undefined> {
    const { endpoint } = client;
    return client.metrics().then(
      metrics => this.sample(endpoint, metrics),
      () => false,
    );
  }
}

/** Repeats linearizable reads that time out, for as long as the member is catching up. */
export async function readWhenCaughtUp<T>(client: Sampled, read: () => Promise<T>): Promise<T> {
  using _ = startTask(`waiting for ${client.endpoint} to serve reads`);
  const meter = new CatchUpMeter();
  for (;;) {
    try {
      return await read();
    } catch (error) {
      if (!isDeadlineExceeded(error) || (await meter.sampleAt(client)) === false) throw error;
    }
  }
}
