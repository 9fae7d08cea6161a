import { remainingGrace } from '../../client-apps/inherited-leases/grace.ts';
import type { LeaseReport } from '../../client-apps/inherited-leases/report.ts';
import { Grace } from '../../client-apps/inherited-leases/running-grace.ts';
import { errorText } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause, startRepeating } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import { checkpointKey, readCheckpoint } from '../../checkpoint/checkpoint.ts';
import { promotionOf } from '../../checkpoint/stage.ts';
import { Cluster } from '../../clusters/cluster.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { ModeContext } from '../../server/mode.ts';
import { findGracedLeases } from './graced-leases.ts';

const POLL_MS = 250;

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

    using grace = new Grace(client, logger, performance.now() + rest.leaseGrace * 1_000, rest);
    this.#grace = grace;
    await findGracedLeases({ client, config, grace: rest, retry: persist }, id => grace.add(id));
    // An undo deletes the record.
    while (grace.status && (await readRecord())?.openMs === openMs) await pause(POLL_MS, signal);
  }
}
