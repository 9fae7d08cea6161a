import { isForbiddenAtSource, isRetried } from '../../base/errors/error-codes.ts';
import type { ErrorLog } from '../../base/errors/error-log.ts';
import { errorText, type SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { retry } from '../../base/util/retry.ts';
import { openDestinationClient } from '../../config/destination-client.ts';
import type { Config } from '../../config/options.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { markDiverged } from '../../mirror/guards/mark-diverged.ts';
import { lookAtCheckpoint } from '../../mirror/guards/read-checkpoint.ts';
import { refuseReversed } from '../../mirror/guards/refuse-reversed.ts';
import { replicateOrPromote } from '../../mirror/or-promote.ts';
import type { CutOverQueue } from '../../mirror/promote/promotion-queue.ts';
import { findClusterId } from '../../mirror/source/find-cluster-id.ts';
import type { Checkpoint } from '../../mirror/writer/types.ts';
import { judgeHistory, refusePromoted } from '../../mirror/writer/validate-checkpoint.ts';
import { inOneHistory } from '../../storage/data-dir/one-history.ts';
import { closeStorage, closing, type Storage } from '../../storage/data-dir/storage.ts';
import { takeSeat } from './acquire-learner.ts';
import { expectFormerSeat } from './former-learner.ts';
import type { SeatLead } from './ha/active-term.ts';
import type { Seat } from './learner-member.ts';
import { promotedSeat } from './learner-promoted.ts';
import { readyForSeat } from './preflight/ready-to-join.ts';
import type { OpenSeat } from './raft-source.ts';
import { leaveSeat } from './remove-learner.ts';
import { meetSource, openSource, type SourceAccess } from './source-access.ts';

const LEAVE_RETRY_MS = 2_000;
const MAX_SEAT_DELAY_MS = 60_000;

/** A seat that was taken, with the storage and the clients that are open for it. */
export interface SeatParts
  extends Pick<OpenSeat, 'seat' | 'storage' | 'source' | 'expectSeat' | 'onPromoted'> {
  /** Client of the destination. */
  readonly client: EtcdClient;
  /** Refuses to go on when another etcd-syncer replicates the other way; see the function `refuseReversed`. */
  readonly refuseReversed: () => Promise<void>;
}

export interface SeatLoopOptions {
  readonly config: Config;
  readonly environment: NodeJS.ProcessEnv;
  readonly logger: Logger;
  readonly errors: ErrorLog;
  readonly promotions: CutOverQueue;
  /** undefined without --ha. */
  readonly lead: SeatLead | undefined;
  /** Aborted when we are to stop. */
  readonly signal: AbortSignal;
  readonly openStorage: (clusterId: bigint) => Promise<Storage>;
  /** Replicates on a seat until its end. */
  readonly replicate: (parts: SeatParts, signal: AbortSignal) => Promise<void>;
}

/** Replicates on one seat after another, until told to stop or, with --ha, until another replica leads. */
export class SeatLoop {
  readonly #options: SeatLoopOptions;
  readonly #lead: SeatLead | undefined;
  /** Aborted when we are to stop, or do not lead any more. */
  readonly #until: AbortSignal;
  #hasToldOfRights = false;
  /** The seat that can't be resumed, because its log is lost. */
  #lostSeat: bigint | undefined;

  constructor(options: SeatLoopOptions) {
    const { lead, signal } = options;
    this.#options = options;
    this.#lead = lead;
    this.#until = lead === undefined ? signal : AbortSignal.any([signal, lead.signal]);
  }

  /**
   * A seat whose log is lost can't be resumed: with --join it is given up for a new one. Each is a change of the
   * source's members, so the next one waits longer.
   */
  async run(): Promise<void> {
    const ended = await retry(() => this.#untilLogLost(), {
      logger: this.#options.logger,
      signal: this.#until,
      what: 'go on with the seat',
      isPermanent: ({ code }) => code !== 'LOG_LOST',
      maxDelayMs: MAX_SEAT_DELAY_MS,
    });
    if ('failure' in ended) throw ended.failure;
  }

  /**
   * Throws LOG_LOST when a new seat is to be taken. Any other failure is returned, not thrown: after an abort, retry()
   * would throw the signal's reason in its place.
   */
  async #untilLogLost(): Promise<{ readonly failure?: unknown }> {
    const { config, errors } = this.#options;
    try {
      await this.#replicateOrPromote();
      return {};
    } catch (error) {
      const failure = toSyncerError(error);
      if (failure.code !== 'LOG_LOST' || !config.join) return { failure: error };
      errors.report(failure);
      this.#lostSeat = (await config.dataDir.identity.read())?.memberId;
      if (this.#lead === undefined) await this.#giveUpSeat();
      throw failure;
    }
  }

  async #giveUpSeat(): Promise<void> {
    const { config, environment, logger } = this.#options;
    const { memberId } = await retry(() => leaveSeat(config, environment, logger), {
      logger,
      signal: this.#until,
      what: 'give up the seat',
      maxDelayMs: LEAVE_RETRY_MS,
    });
    logger.warn({ member_id: memberId.toString(16) }, 'gave up the seat, to take a new one');
  }

  async #replicateOrPromote(): Promise<void> {
    const { config, environment, logger } = this.#options;
    const lead = this.#lead;
    await replicateOrPromote({
      ...this.#options,
      signal: this.#until,
      clusterId: async () => lead?.clusterId ?? (await config.dataDir.clusterId()),
      gate: lead?.leadership,
      // Closes the storage that was open while standing by, unless a seat has taken it over.
      release: async () => await lead?.close(),
      replicate: async clusterId => {
        const source = clusterId ?? (await this.#meetSource());
        const checkpoint = await this.#meetCheckpoint(source);
        await inOneHistory(
          config.dataDir,
          () => this.#onSeat(checkpoint?.seat),
          reason => markDiverged(config, environment, logger, { clusterId: source, reason }),
        );
      },
    });
  }

  /** For an empty data directory: asks the source for its cluster ID, retrying until it answers. */
  async #meetSource(): Promise<bigint> {
    const { config, environment, logger, errors, promotions } = this.#options;
    const onRetry = (error: SyncerError): void => void errors.note(error);
    return await promotions.limitSeatSearch(this.#until, signal =>
      findClusterId(meetSource, config, environment, logger, { signal, onRetry }),
    );
  }

  /**
   * Checks the checkpoint first, so that no seat is taken in vain. Errors: those of lookAtCheckpoint, refusePromoted and
   * judgeHistory.
   */
  async #meetCheckpoint(clusterId: bigint): Promise<Checkpoint | undefined> {
    const { config, environment, logger } = this.#options;
    const checkpoint = await lookAtCheckpoint(config, environment, logger, clusterId);
    if (checkpoint === undefined) return undefined;
    refusePromoted(checkpoint);
    judgeHistory(checkpoint, { history: (await config.dataDir.history.read()) ?? 0 });
    return checkpoint;
  }

  /** @param former the seat that the checkpoint names */
  async #onSeat(former: bigint | undefined): Promise<void> {
    const { config, environment, logger, errors } = this.#options;
    const source = await openSource(config, environment, logger, error => errors.note(error));
    try {
      const { seat, storage } = await this.#openSeat(source, former);
      const close = async (): Promise<void> => {
        // The storage is closed when no standby's copy of the state is under way any more, which may take minutes.
        if (this.#until.aborted) await this.#lead?.resign();
        await closeStorage(storage);
      };
      const expectSeat = async (named: bigint): Promise<void> => {
        if (named === former) return;
        const asked = { ...source, sourcePeers: config.sourcePeers, seat, signal: this.#until };
        await expectFormerSeat({ ...asked, former: named }).catch((error: unknown) => {
          // A source that has died meanwhile sends nothing, and the entries already here must not wait for it.
          if (!isRetried(toSyncerError(error).code)) throw error;
        });
      };
      await closing(() => this.#replicate({ seat, storage, source, expectSeat }), close, logger);
    } finally {
      source.close();
    }
  }

  /**
   * Opens what the data directory holds before a seat is taken: a large log takes long, which is no fault of the source, and
   * a damaged one must not cost it a place.
   */
  async #openSeat(
    source: SourceAccess,
    former: bigint | undefined,
  ): Promise<{ seat: Seat; storage: Storage }> {
    const { config, logger, promotions, openStorage } = this.#options;
    const lead = this.#lead;
    const isHurried = promotions.awaitsSeat;
    const clusterId = lead?.clusterId ?? (await config.dataDir.clusterId());
    const storage =
      lead?.takeStorage() ?? (clusterId === undefined ? undefined : await openStorage(clusterId));
    try {
      // A promotion skips this check, since it ends this direction. So does a takeover: replicas check at their start.
      if (!promotions.awaitsSeat && lead === undefined) await this.#refuseReversed();
      const last = (await config.dataDir.identity.read())?.memberId;
      const seat = await promotions.limitSeatSearch(this.#until, signal => {
        const given = {
          signal,
          onRetry: this.#note,
          ready: this.#readiness(source, storage, signal),
        };
        return lead === undefined || storage === undefined
          ? takeSeat(config, source, logger, given)
          : lead.takeSeat({ ...given, source, storage, lostSeat: this.#lostSeat, isHurried });
      });
      const isOurs = last !== undefined && storage !== undefined && hadMember(storage, last);
      for (const id of new Set([former, isOurs ? last : undefined])) {
        if (id !== undefined) await this.#expectSeat(id, seat, source);
      }
      return { seat, storage: storage ?? (await openStorage(seat.clusterId)) };
    } catch (error) {
      if (storage !== undefined) await closeStorage(storage);
      throw error;
    }
  }

  readonly #note = (error: SyncerError): void => {
    this.#options.errors.note(error);
  };

  #readiness(source: SourceAccess, storage: Storage | undefined, signal: AbortSignal) {
    const { config, environment, logger } = this.#options;
    const parts = { config, environment, logger, source, storage, signal, onRetry: this.#note };
    return async (clusterId: bigint): Promise<void> => {
      await readyForSeat({ ...parts, clusterId });
      // One of the sides may not have answered before.
      await this.#refuseReversed();
    };
  }

  /** Errors: those of the imported function `refuseReversed`. */
  async #refuseReversed(): Promise<void> {
    const { config, environment, logger } = this.#options;
    const unknown = await refuseReversed(config, environment, logger);
    if (unknown === undefined || !isForbiddenAtSource(unknown.code)) return;
    if (this.#hasToldOfRights) return;
    this.#hasToldOfRights = true;
    const text = `our user may not read ${JSON.stringify(config.checkpointPrefix)} at the source: whether another etcd-syncer goes the other way is known only when we have caught up`;
    logger.warn({ code: unknown.code }, text);
  }

  /**
   * Checks that the source knows our former seat, before anything is taken from it. Waits for a source that does not
   * answer, which sends nothing either. Errors: SOURCE_HISTORY_DIVERGED.
   */
  async #expectSeat(former: bigint, seat: Seat, source: SourceAccess): Promise<void> {
    const { config, promotions, logger } = this.#options;
    await promotions.limitSeatSearch(this.#until, signal =>
      retry(() => expectFormerSeat({ ...source, ...config, seat, former, signal }), {
        logger,
        signal,
        what: 'ask whether the source had our former seat',
        maxDelayMs: 2_000,
        onRetry: this.#note,
      }),
    );
  }

  async #replicate(
    parts: Pick<SeatParts, 'seat' | 'storage' | 'source' | 'expectSeat'>,
  ): Promise<void> {
    const { seat, source } = parts;
    const { config, environment, logger, errors, promotions, replicate } = this.#options;
    const client = await openDestinationClient(config, environment, logger, {
      gate: this.#lead?.leadership,
      opensAhead: true,
      onTlsTrouble: error => errors.note(error),
    });
    const refuseReversed = (): Promise<void> => this.#refuseReversed();
    let noted: Promise<void> | undefined;
    const onPromoted = (): void => {
      noted = this.#notePromoted(seat.memberId);
    };
    try {
      await promotions.limitSeatSearch(this.#until, signal =>
        replicate({ ...parts, client, refuseReversed, onPromoted }, signal),
      );
    } catch (error) {
      if (toSyncerError(error).code !== 'SEAT_PROMOTED') throw error;
      throw await promotedSeat(config, source.client, seat.memberId);
    } finally {
      await noted;
      client.close();
    }
  }

  /** Without the note the next start takes one more seat. */
  async #notePromoted(memberId: bigint): Promise<void> {
    const { config, logger } = this.#options;
    try {
      await (this.#lead?.notePromoted(memberId) ?? config.dataDir.seatsPromoted.add(memberId));
    } catch (error) {
      logger.error({ reason: errorText(error) }, 'could not note that the seat was promoted');
    }
  }
}

/** Returns true when our state lists the ID as a current or removed member of the source. */
function hadMember({ state }: Storage, id: bigint): boolean {
  const { members, removed } = state.membership;
  return members.has(id) || removed.has(id);
}
