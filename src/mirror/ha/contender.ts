import { hostname } from 'node:os';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import type { ErrorLog } from '../../base/errors/error-log.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { pause } from '../../base/util/pause.ts';
import type { Config } from '../../config/options.ts';
import { replicaUrl } from '../../config/own-urls.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { HaStatus, Role } from '../../server/status/ha-status.ts';
import { checkpointKey, readCheckpoint } from '../writer/checkpoint.ts';
import type { Checkpoint } from '../writer/types.ts';
import { judgeHistory, refusePromoted } from '../writer/validate-checkpoint.ts';
import { Challenge } from './challenge.ts';
import type { Follower } from './follower.ts';
import {
  campaign,
  isSameReplica,
  type Leader,
  leaderKey,
  type ReplicaName,
  readLeader,
  seatKey,
} from './leader-key.ts';
import { fencedBy, Leadership } from './leadership.ts';
import { isDeaf } from './source-contact.ts';

/*
 * Several processes of which one writes. Read this file, then leadership.ts. It does not know how a source is followed.
 */

/** How often a standby looks who leads: a leader that left in order is followed within this. */
const LOOK_MS = 200;
/** How long a standby without the writer's log waits before it campaigns when nobody leads. */
const COLD_MS = 800;
/** The leadership of a writer that died outlives it by a lease, which the destination may have made longer than we ask. */
const OUTLIVED_LEASES = 3;
/** How long a replica that stood back leaves the leadership to the others. */
const STOOD_BACK_MS = 10_000;
/** How often a halted replica checks whether an operator has decided how to go on with a diverged source. */
const HALTED_MS = 2_000;
/** The checkpoint is checked for a promotion at every so many looks at the leader: every 2 s. */
const LOOKS_A_CHECKPOINT = 10;
/** Errors of the destination that a retry cannot fix. */
const PERMANENT: ReadonlySet<ErrorCode> = new Set([
  'DEST_UNAUTHORISED',
  'DEST_PERMISSION',
  'DEST_PROMOTED',
  'DEST_CHECKPOINT_FORMAT',
  'DEST_CHECKPOINT_OLDER',
  'HISTORY_SUPERSEDED',
  'CONFIG_INVALID',
  'CONFIG_FILE',
  'TLS_FILES',
]);

/** How an instance follows one kind of source while it is passive. */
export interface PassiveRole<Has> {
  /** Opens what a standby needs. */
  readonly standBy: () => Promise<Follower<Has>>;
  /** Closes a standby's data when it does not come to lead. */
  close(had: Has): Promise<void>;
  /** The longest time between two messages of a healthy source, in milliseconds. */
  readonly heardEachMs: number;
  /** Rejects when the source is not reached from here. */
  readonly meetSource: () => Promise<unknown>;
}

export interface ContenderOptions<Has> extends PassiveRole<Has> {
  readonly config: Config;
  readonly clusterId: bigint;
  readonly replicaId: string;
  /** A client with short deadlines. */
  readonly client: EtcdClient;
  readonly logger: Logger;
  readonly errors: ErrorLog;
  readonly signal: AbortSignal;
  /** True when, as leader, we finish a promotion that was begun; otherwise we end with DEST_PROMOTED. */
  readonly finishesPromotion: () => boolean;
  /** True when a promotion was asked of us: that is one way to go on when the source has another history. */
  readonly isPromoting: () => boolean;
  /** Runs in the background while no instance may lead; its signal is aborted when that ends. */
  readonly whileHalted?: (follower: Follower<Has>, signal: AbortSignal) => Promise<void>;
}

/** A term of leadership. */
export interface Lead<Has> {
  readonly leadership: Leadership;
  /** The data that we kept as a standby. The receiver must close it. */
  readonly has: Has;
  /** Aborted with DEST_FENCED when somebody else leads, with SOURCE_UNHEARD when somebody else should. */
  readonly signal: AbortSignal;
  /** Ends the term before `write` returns; `write` must not write anything after it. */
  readonly resign: () => Promise<void>;
  /** Announces in how many milliseconds a seat is taken: until then, a silent source is no reason to replace us. */
  readonly seatDueIn: (delayMs: number) => void;
}

/** The term of a writer, as long as it is one. */
interface Term {
  /** When we began to lead, or the seat was taken or will be. Silence before that is not held against the writer. */
  seatDueMs: number;
  readonly lost: AbortController;
}

/** One of several replicas of one source and destination: stands by until it leads, and writes until another does. */
export class Contender<Has> {
  readonly #options: ContenderOptions<Has>;
  readonly #key: ByteString;
  readonly #checkpointKey: ByteString;
  readonly self: ReplicaName;
  /** Key of the record of the seat that the replicas share. */
  readonly recordKey: ByteString;
  #role: Role = 'candidate';
  #leader: Leader | undefined;
  #standby: Follower<Has> | undefined;
  readonly #challenge: Challenge;
  #takeovers = 0;
  #term: Term | undefined;
  #hasStoodBack = false;
  /** The reason why nobody may lead until an operator has decided; undefined = any replica may. */
  #halted: SyncerError | undefined;
  #haltEnded: AbortController | undefined;

  constructor(options: ContenderOptions<Has>) {
    const { config, clusterId, replicaId } = options;
    const prefix = utf8ToByteString(config.checkpointPrefix);
    this.#options = options;
    this.#challenge = new Challenge(options);
    this.#key = leaderKey(prefix, clusterId);
    this.#checkpointKey = checkpointKey(prefix, clusterId);
    this.recordKey = seatKey(prefix, clusterId);
    this.self = {
      id: replicaId,
      name: config.replicaName ?? hostname(),
      url: replicaUrl(config),
    };
  }

  get role(): Role {
    return this.#role;
  }

  get status(): HaStatus {
    const writer = this.#role === 'writer' ? this.self : this.#leader;
    return {
      role: this.#role,
      replica: this.self.name,
      ...(writer === undefined ? {} : { writer: { name: writer.name, url: writer.url } }),
      takeovers: this.#takeovers,
      ...(this.#halted === undefined ? {} : { halted: this.#halted.message }),
      ...(this.#standby === undefined ? {} : { standby: this.#standby.status }),
    };
  }

  /** True when we stand by and a takeover would go on from our data. */
  get isWarm(): boolean {
    return this.#standby?.isWarm === true;
  }

  /** @param silentMs since the source was heard; undefined = never, or there is no seat */
  isDeaf(silentMs: number | undefined, heartbeatMs = 0): boolean {
    const ledMs = this.#term === undefined ? 0 : performance.now() - this.#term.seatDueMs;
    return isDeaf({ ledMs, silentMs }, Math.max(this.#options.heardEachMs, heartbeatMs));
  }

  /** Answers a standby that wants to write: stands back and returns true if we do not hear the source. */
  standBack(silentMs: number | undefined, heartbeatMs?: number): boolean {
    const term = this.#term;
    if (term === undefined || !this.isDeaf(silentMs, heartbeatMs)) return false;
    const text = 'the source is not heard here, and another replica reaches it';
    term.lost.abort(new SyncerError('SOURCE_UNHEARD', text, { silent_ms: silentMs }));
    return true;
  }

  /**
   * Calls `write` whenever we lead, until it returns because it was told to stop. When it fails because another replica
   * leads, or should, we stand by again. Rejects with any other error of `write`, permanent errors of the destination, or
   * the signal's reason.
   */
  async run(write: (lead: Lead<Has>) => Promise<void>): Promise<void> {
    const { errors, logger } = this.#options;
    for (;;) {
      const standby = await this.#options.standBy();
      this.#standby = standby;
      const leadership = await this.#elected(standby);
      const lost = new AbortController();
      leadership.start(successor => lost.abort(fencedBy(successor)));
      const term: Term = { seatDueMs: performance.now(), lost };
      this.#term = term;
      this.#hasStoodBack = false;
      this.#role = 'writer';
      this.#takeovers += 1;
      logger.info({ ...this.self, warm: this.#hasLog(standby) }, 'leading: this replica writes');
      try {
        const has = await standby.stop();
        this.#standby = undefined;
        const resign = () => this.#resign(leadership);
        const seatDueIn = (delayMs: number): void => {
          term.seatDueMs = performance.now() + delayMs;
        };
        await write({ leadership, has, signal: lost.signal, resign, seatDueIn });
        return;
      } catch (error) {
        if (!(await this.#isDeposed(error, leadership))) throw error;
        const failure = toSyncerError(error);
        this.#hasStoodBack = failure.code === 'SOURCE_UNHEARD';
        errors.report(failure);
      } finally {
        await this.#resign(leadership);
      }
      logger.warn('standing by again');
    }
  }

  async #resign(leadership: Leadership): Promise<void> {
    this.#term = undefined;
    this.#role = 'candidate';
    await leadership.resign();
  }

  /** Stands by until we lead. When it rejects, what the standby had is closed. */
  async #elected(standby: Follower<Has>): Promise<Leadership> {
    standby.start();
    try {
      return await this.#campaign(standby);
    } catch (error) {
      this.#standby = undefined;
      await this.#options.close(await standby.stop());
      throw error;
    } finally {
      this.#haltEnded?.abort();
    }
  }

  async #campaign(standby: Follower<Has>): Promise<Leadership> {
    const { client, signal, errors, logger, config, isPromoting } = this.#options;
    const options = {
      client,
      key: this.#key,
      replica: this.self,
      ttlSeconds: config.haLeaseTtl,
      logger,
    };
    let vacantSinceMs: number | undefined;
    for (let looks = 0; ; looks += 1) {
      // A promotion can do without the source.
      if (standby.failure !== undefined && !isPromoting()) throw standby.failure;
      try {
        const leader = await this.#findLeader();
        // A new leader may follow another history of the source: its log must not be appended to ours.
        const isNew =
          leader !== undefined && leader.createRevision !== this.#leader?.createRevision;
        if (isNew || looks % LOOKS_A_CHECKPOINT === 0) {
          const checkpoint = await this.#judgeCheckpoint(standby);
          if (checkpoint?.promoted !== undefined) await standby.rest();
        }
        this.#noteLeader(leader);
        if (leader === undefined) {
          vacantSinceMs ??= performance.now();
          if (performance.now() - vacantSinceMs >= this.#vacancyMs(standby)) {
            // The destination may have been promoted since the last look.
            await this.#judgeCheckpoint(standby);
            const mandate = await campaign(client, this.#key, this.self, config.haLeaseTtl);
            if (mandate !== undefined) return new Leadership(options, mandate);
          }
        } else {
          vacantSinceMs = undefined;
          this.#followLeader(leader, standby);
        }
      } catch (error) {
        const failure = toSyncerError(error);
        if (PERMANENT.has(failure.code)) throw failure;
        if (failure.code === 'SOURCE_HISTORY_DIVERGED') this.#halt(failure, standby);
        else errors.note(failure);
        logger.debug({ code: failure.code, reason: failure.message }, 'could not look who leads');
      }
      signal.throwIfAborted();
      await pause(this.#halted === undefined ? LOOK_MS : HALTED_MS, signal);
    }
  }

  /** Halts the campaign. The process stays up so that it can be asked, and goes on once an operator has decided. */
  #halt(error: SyncerError, follower: Follower<Has>): void {
    const { errors, whileHalted } = this.#options;
    if (this.#halted === undefined) {
      errors.report(error);
      this.#haltEnded = new AbortController();
      whileHalted?.(follower, this.#haltEnded.signal).catch(cause =>
        errors.report(toSyncerError(cause)),
      );
    }
    this.#halted = error;
  }

  /** How long nobody must lead before we campaign: a replica with the writer's log goes first, one that stood back last. */
  #vacancyMs(standby: Follower<Has>): number {
    if (this.#hasStoodBack) return STOOD_BACK_MS;
    return this.#hasLog(standby) ? 0 : COLD_MS;
  }

  /** True when the standby still followed the writer when that was last alive. */
  #hasLog(standby: Follower<Has>): boolean {
    return standby.wasWarm(OUTLIVED_LEASES * this.#options.config.haLeaseTtl * 1_000);
  }

  /**
   * Returns the checkpoint. Once the destination is promoted, we lead only to finish that: two at once would let clients
   * in at two moments. Errors: DEST_PROMOTED when that is not for us to do, those of judgeHistory and readCheckpoint.
   */
  async #judgeCheckpoint(standby: Follower<Has>): Promise<Checkpoint | undefined> {
    const { client, finishesPromotion, isPromoting } = this.#options;
    const { checkpoint } = await readCheckpoint(client, this.#checkpointKey);
    if (checkpoint === undefined) return undefined;
    if (!finishesPromotion()) refusePromoted(checkpoint);
    judgeHistory(checkpoint, { history: standby.history, isGone: isPromoting() });
    this.#halted = undefined;
    this.#haltEnded?.abort();
    if (checkpoint.seeding === undefined) await standby.compared();
    return checkpoint;
  }

  /** The current leader; undefined = nobody leads. Errors: those of readLeader and the client. */
  async #findLeader(): Promise<Leader | undefined> {
    const { client } = this.#options;
    const leader = await readLeader(client, this.#key);
    if (leader === undefined || !isSameReplica(leader, this.self)) return leader;
    // The key is of an earlier process with this data directory. We hold its lock, so that process is gone.
    await client.leaseRevoke(leader.leaseId);
    return undefined;
  }

  #noteLeader(leader: Leader | undefined): void {
    const { logger } = this.#options;
    if (leader?.createRevision !== this.#leader?.createRevision) {
      if (leader === undefined) logger.warn('nobody leads');
      else logger.info({ id: leader.id, name: leader.name, url: leader.url }, 'standing by');
    }
    this.#leader = leader;
    this.#role = leader === undefined ? 'candidate' : 'standby';
  }

  #followLeader({ url }: Leader, standby: Follower<Has>): void {
    standby.follow(url);
    this.#hasStoodBack = false;
    this.#challenge.consider(standby.doubtsWriter ? url : undefined);
  }

  /**
   * True when writing ended because another replica leads, or should; that replica may also have removed our seat.
   * Rejects with the signal's reason.
   */
  async #isDeposed(error: unknown, leadership: Leadership): Promise<boolean> {
    const { signal } = this.#options;
    if (signal.aborted || !(error instanceof SyncerError)) return false;
    if (error.code === 'DEST_FENCED' || error.code === 'SOURCE_UNHEARD') return true;
    return error.code === 'SEAT_REMOVED' && !(await leadership.settled(signal));
  }
}
