import { errorText, SyncerError } from '../../../base/errors/errors.ts';
import { retry } from '../../../base/util/retry.ts';
import type { Context } from '../../../config/context.ts';
import { advertiseUrls } from '../../../config/own-urls.ts';
import type { Leadership } from '../../../mirror/ha/leadership.ts';
import type { HandOver } from '../../../mirror/ha/learner-record.ts';
import type { Term } from '../../../mirror/source/driver.ts';
import { identityOf } from '../../../storage/data-dir/identity.ts';
import { closeStorage, type Storage } from '../../../storage/data-dir/storage.ts';
import type { SegmentedLog } from '../../../storage/log/segmented-log.ts';
import type { Seat } from '../learner-member.ts';
import { promotedSeat } from '../learner-promoted.ts';
import type { SourceAccess } from '../source-access.ts';
import { handOverSeat, noteCaughtUp, noteSeatPromoted, takeReplicaSeat } from './shared-learner.ts';

interface SharedSeatOptions {
  readonly source: SourceAccess;
  readonly storage: Storage;
  /** The seat on which the source's leader counts on entries that our log lacks. */
  readonly lostSeat: bigint | undefined;
  /** True when a promotion waits for the seat: without one it takes the source for dead. */
  readonly isHurried: boolean;
  readonly signal: AbortSignal;
  readonly onRetry: (error: SyncerError) => void;
  /** Called before another learner is added to the source. Rejects when a seat would be of no use. */
  readonly ready: (clusterId: bigint) => Promise<void>;
}

/** Manages the seat that all replicas share in the source, during one term of leadership. */
export class SeatLead {
  readonly leadership: Leadership;
  readonly signal: AbortSignal;
  readonly clusterId: bigint;
  readonly #context: Context;
  readonly #options: Term<Storage>;
  /** Aborted when the seat record is ours to write no longer. */
  readonly #handedOver = new AbortController();
  #storage: Storage | undefined;

  constructor(context: Context, options: Term<Storage>) {
    this.#context = context;
    this.#options = options;
    this.#storage = options.has;
    this.leadership = options.leadership;
    this.signal = options.signal;
    this.clusterId = options.clusterId;
  }

  /** Hands out the standby's storage once, for the first seat of the term. The caller must close it. */
  takeStorage(): Storage | undefined {
    const storage = this.#storage;
    this.#storage = undefined;
    return storage;
  }

  /** True when this much silence means that the instance has lost the source. */
  isDeaf(silentMs: number | undefined): boolean {
    return this.#options.instance.isDeaf(silentMs);
  }

  /** Resigns from leadership; call when nothing is written any more and the seat is handed over. */
  async resign(): Promise<void> {
    await this.#options.resign();
  }

  /** Ends the term: closes the storage if nobody has taken it. */
  async close(): Promise<void> {
    const storage = this.takeStorage();
    if (storage !== undefined) await closeStorage(storage);
  }

  /** Errors: as of takeReplicaSeat, DATA_DIR; unreachable is retried. */
  async takeSeat({ source, storage, ...given }: SharedSeatOptions): Promise<Seat> {
    const { config, logger } = this.#context;
    const { clusterId } = this;
    const { client } = source;
    if (client === undefined) {
      throw new SyncerError('CONFIG_INVALID', 'name the source with --source-endpoints');
    }
    const { log, state } = storage;
    const knownPeers = [...state.membership.members.values()].flatMap(member => member.peerUrls);
    // Wait only once: if an attempt fails after the wait, we must stand back, as another replica may reach the source
    // better.
    let hasWaited = false;
    const onWait = (delayMs: number): void => {
      hasWaited = true;
      this.#options.seatDueIn(delayMs);
    };
    const attempt = () =>
      takeReplicaSeat({
        ...this.#record,
        http: source.http,
        source: client,
        sourcePeers: config.sourcePeers,
        knownPeers,
        clusterId,
        advertiseUrls: advertiseUrls(config),
        name: config.name,
        logger,
        holds: (index, term) => index <= log.base.index || log.termAt(index) === term,
        lostSeat: given.lostSeat,
        isHurried: given.isHurried || hasWaited,
        onWait,
        beforeAdding: given.ready,
        explainPromoted: memberId => promotedSeat(config, client, memberId),
        signal: given.signal,
      });
    const seat = await retry(attempt, {
      logger,
      signal: given.signal,
      what: 'take the seat of the replicas',
      maxDelayMs: 2_000,
      onRetry: given.onRetry,
    });
    this.#options.seatDueIn(0);
    if (seat.handOver !== undefined) await adopt(log, seat.handOver);
    await config.dataDir.identity.write(identityOf(seat));
    return seat;
  }

  /** Somebody has made a voter of the seat: no replica takes another by itself. Errors: as of takeReplicaSeat. */
  async notePromoted(memberId: bigint): Promise<void> {
    await noteSeatPromoted(this.#record, memberId);
  }

  /** Records that we have caught up, so that the next seat is not delayed. */
  caughtUp(): void {
    const { logger } = this.#context;
    const signal = AbortSignal.any([this.signal, this.#handedOver.signal]);
    const what = 'note that we caught up';
    retry(() => noteCaughtUp(this.#record), { logger, signal, what }).catch((error: unknown) => {
      if (!signal.aborted) logger.info({ reason: errorText(error) }, `could not ${what}`);
    });
  }

  /** Hands the seat over; call when we acknowledge no more and all is durable. A failure only costs a new seat. */
  async handOver(seat: Seat, { log }: Storage): Promise<void> {
    const { logger } = this.#context;
    this.#handedOver.abort();
    const { term, vote } = log.hardState;
    const left = { index: log.lastIndex, term: log.lastTerm, hardTerm: term, vote };
    try {
      await handOverSeat(this.#record, seat.memberId, left);
    } catch (error) {
      logger.info({ reason: errorText(error) }, 'could not hand over the seat');
    }
  }

  get #record() {
    const { client, leadership, instance } = this.#options;
    return {
      client,
      leadership,
      recordKey: instance.recordKey,
      replicaId: instance.self.id,
    };
  }
}

/** A vote that the seat has given binds whoever has the seat. */
async function adopt(log: SegmentedLog, { hardTerm, vote }: HandOver): Promise<void> {
  const { hardState } = log;
  if (hardTerm < hardState.term) return;
  log.setHardState({ ...hardState, term: hardTerm, vote });
  await log.sync();
}
