import { Grace, hasGrace, remainingGrace } from '../../applications/inherited-leases/grace.ts';
import { UNWATCHED_TTL } from '../../applications/inherited-leases/lease-watch.ts';
import type { LeaseReport } from '../../applications/inherited-leases/report.ts';
import { errorText } from '../../base/errors/errors.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause, startRepeating } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import { checkpointKey, readCheckpoint } from '../../checkpoint/checkpoint.ts';
import { promotionOf } from '../../checkpoint/opening.ts';
import { Cluster } from '../../clusters/cluster.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { leaseDetails, leaseIds } from '../../etcd/client/leases.ts';
import type { ModeContext } from '../../server/mode.ts';

const POLL_MS = 250;
const LOOKUPS_IN_FLIGHT = 64;

/**
 * Has a passive instance renew the leases during --lease-grace too, because a takeover can take
 * longer than they last. The last renewal and the report are left to the active instance.
 */
export class PassiveGrace {
  readonly #context: ModeContext;
  #grace: Grace | undefined;

  /** @param context its signal is aborted when the direction changes */
  constructor(context: ModeContext) {
    this.#context = context;
  }

  get status(): LeaseReport['lease_grace'] {
    return this.#grace?.status;
  }

  /** @param promotedFrom returns the source's ID while this instance is passive after a promotion */
  start(promotedFrom: () => bigint | undefined): AsyncDisposable {
    let previous: bigint | undefined;
    return startRepeating(async stopped => {
      const sourceId = promotedFrom();
      if (sourceId === previous) return;
      previous = sourceId;
      if (sourceId === undefined) return;
      const signal = AbortSignal.any([stopped, this.#context.signal]);
      await this.#renew(sourceId, signal).catch((error: unknown) => {
        if (signal.aborted) return;
        const text = 'could not renew leases for --lease-grace, so a takeover may lose them';
        this.#context.logger.warn({ reason: errorText(error) }, text);
      });
    }, POLL_MS);
  }

  async #renew(sourceId: bigint, signal: AbortSignal): Promise<void> {
    const { config, logger } = this.#context;
    const what = 'follow the --lease-grace';
    const persist = <T>(attempt: () => Promise<T>): Promise<T> =>
      retry(() => orAborted(attempt(), signal), { logger, signal, what });
    using client = await new Cluster('dest', { ...this.#context }).connect();
    const filter = keyFilterOf(config);
    const key = checkpointKey(filter.checkpointPrefix, sourceId);
    const readRecord = async (): Promise<ReturnType<typeof promotionOf>> =>
      promotionOf((await persist(() => readCheckpoint(client, key))).checkpoint);

    let record = await readRecord();
    for (; record?.leaseGrace && record.openMs === undefined; record = await readRecord())
      await pause(POLL_MS, signal);
    if (record?.openMs === undefined || record.areLeasesSettled) return;
    const { openMs } = record;
    const rest = remainingGrace(record, openMs);
    if (rest.leaseGrace === 0) return;

    using grace = new Grace(client, logger, performance.now() + rest.leaseGrace * 1_000);
    this.#grace = grace;
    await inParallel(await persist(() => leaseIds(client)), LOOKUPS_IN_FLIGHT, async id => {
      const { granted = 0, keys = [] } = (await persist(() => leaseDetails(client, id))) ?? {};
      // A renewal of a lease that is still extended would be taken for its owner's.
      if (granted === config.leaseTtlFloor || granted >= UNWATCHED_TTL) return;
      const replicated = keys.filter(each => filter.isTarget(each));
      // A lease without replicated keys may be the election's or the witness, which must run out.
      if (replicated.length > 0 && hasGrace(rest, replicated)) grace.add(id);
    });
    // An undo deletes the record.
    while (grace.status && (await readRecord())?.openMs === openMs) await pause(POLL_MS, signal);
  }
}
