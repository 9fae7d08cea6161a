import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause, startInBackground } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import { FAILBACK_WRITER, isOpened, stageNameOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { type ClusterCheckpoints, isActive, isPromoted } from '../../checkpoint/upstream.ts';
import type { Config } from '../../config/options.ts';
import { reverseConfig } from '../../config/reverse.ts';
import { LOGIN_RETRY_MS } from '../../etcd/client/auth-token.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { Status } from '../../server/status/status.ts';
import type { StoredDirection } from '../../storage/data-dir/stored-direction.ts';
import { ClusterReader, opposite } from '../failback/cluster-reader.ts';
import { ContinuedGrace } from '../failback/continued-grace.ts';
import { discardFormerSource, discardOtherDirection } from '../failback/discard-data.ts';
import { checkpointBetween, hasReplaced } from '../failback/plan.ts';
import { canReverse, isStoredReversed } from '../failback/reverse-options.ts';
import { findLatestFailback, type Sides, timeOf } from '../guards/latest-failback.ts';
import { isFailback } from '../guards/refuse-reversed.ts';
import { findInstance } from '../promote/standby-only/find-instance.ts';
import { readRecord } from '../promote/standby-only/record.ts';

const POLL_MS = 1_000;
/** Well below the time for which `failback` waits for the direction to change. */
const GRACE_OVERLAP_MS = 8_000;

interface ResolveOptions {
  readonly mayDiscardData: boolean;
  /** Runs work that waits for a cluster. A promotion may abort its signal. */
  readonly wait: <T>(work: (signal: AbortSignal) => Promise<T>) => Promise<T>;
}

/**
 * The direction in which a mirror replicates. The options name a pair of clusters, and their
 * checkpoints say which is the source: a failback makes it the other one. The data directory
 * remembers the answer, for commands and for when a cluster is down.
 */
export class Direction implements Disposable {
  /** Its `config` is the current direction's, and its `signal` is also aborted when that ends. */
  readonly context: ModeContext;
  readonly #configured: ModeContext;
  #config: Config;
  #isReversed = false;
  #stored: StoredDirection | undefined;
  #turn = new AbortController();
  #signal: AbortSignal;
  /** True from a failback until the reverse direction has acquired its checkpoint. */
  #isPending = false;
  /** Set once another service has been found to run the reverse direction. */
  #isServedElsewhere = false;
  #grace: { readonly isReversed: boolean; readonly continued: ContinuedGrace } | undefined;

  constructor(configured: ModeContext) {
    this.#configured = configured;
    this.#config = configured.config;
    this.#signal = configured.signal;
    this.context = Object.defineProperties(
      { ...configured },
      { config: { get: () => this.#config }, signal: { get: () => this.#signal } },
    );
  }

  get isStopping(): boolean {
    return this.#configured.signal.aborted;
  }

  /** True from a change of direction until the next `resolve`. */
  get hasTurned(): boolean {
    return this.#turn.signal.aborted;
  }

  /** Only whether a failback has happened is stored, and which way round it has left the pair. */
  get reversals(): number {
    if (this.#stored === undefined) return 0;
    return this.#isReversed ? 1 : 2;
  }

  get status(): Status['direction'] {
    const stored = this.#stored;
    return stored && { source: stored.sourceId.toString(16), reversed: this.#isReversed };
  }

  get leaseGrace(): Status['lease_grace'] {
    return this.#grace?.continued.status;
  }

  /** Why nothing can be promoted, if the reverse direction has not begun to overwrite the old source. */
  get unstartedFailback(): SyncerError | undefined {
    const text =
      'a failback has not begun to overwrite the old primary, which still has all its data. If the promoted cluster is lost, run `etcd-syncer failback --abort`, and move the clients to the old primary';
    return this.#isPending ? new SyncerError('FAILBACK_UNDER_WAY', text) : undefined;
  }

  /** Finds the current direction, and empties a data directory that still holds the other one. */
  async resolve({ mayDiscardData, wait }: ResolveOptions): Promise<void> {
    const { config, signal } = this.#configured;
    const { hasTurned } = this;
    this.#turn = new AbortController();
    this.#signal = AbortSignal.any([signal, this.#turn.signal]);
    if (!canReverse(config)) return;
    this.#stored = await this.#readStored();
    this.#use(isStoredReversed(config, this.#stored));
    if (!mayDiscardData) return;
    if (this.#stored !== undefined && !hasTurned) this.#continueGrace(this.#isReversed);
    using reader = new ClusterReader(this.#configured);
    const sides = await this.#readAtStart(reader, hasTurned, wait);
    if (sides === undefined) return;
    const isReversed = await this.#decide(reader, sides);
    const current = isReversed ? opposite(sides) : sides;
    const checkpoint = checkpointBetween(current.source, current.destination);
    const failback = isReversed ? await this.#findReversal(sides) : undefined;
    const hasFailedBack = hasReplaced(current) || failback !== undefined;
    this.#isPending = isPending(checkpoint);
    const hasLostPromotion = checkpoint === undefined && this.#stored?.isPromoted;
    if ((isReversed || hasLostPromotion) && !hasFailedBack) return;
    if (hasFailedBack) this.#continueGrace(isReversed);
    const wasAborted = this.#stored !== undefined && isOpened(checkpoint);
    if (hasFailedBack || wasAborted) await discardOtherDirection(this.#configured, current);
    await discardFormerSource(this.#configured, checkpoint, this.#isSucceededBy(current));
    const { clusterId } = failback ?? current.source;
    await this.#store(isReversed, hasFailedBack ? clusterId : undefined);
    this.#use(isReversed, hasFailedBack);
  }

  /** While a failback may begin or be aborted, polls the clusters until the result is disposed of. */
  watch(hasPromoted: () => boolean): AsyncDisposable {
    return startInBackground(signal => this.#poll(hasPromoted, signal));
  }

  /** Asks the clusters at once, if a change of direction may explain an error. */
  async checkAfter({ code }: SyncerError): Promise<void> {
    const { config, signal } = this.#configured;
    // With --after-promote the process stays up, and `watch` follows.
    const wouldExit =
      code === 'PAIR_REVERSED' || (code === 'DEST_PROMOTED' && !config.afterPromote);
    if (!canReverse(config) || !(this.#isPending || wouldExit)) return;
    using reader = new ClusterReader(this.#configured);
    await this.#check(reader, signal);
  }

  [Symbol.dispose](): void {
    this.#grace?.continued[Symbol.dispose]();
  }

  /** Call this for a direction that a failback has led to. It may be repeated. */
  #continueGrace(isReversed: boolean): ContinuedGrace {
    if (this.#grace?.isReversed !== isReversed) {
      const { config } = this.#configured;
      const context = { ...this.#configured, config: isReversed ? reverseConfig(config) : config };
      this.#grace?.continued[Symbol.dispose]();
      this.#grace = { isReversed, continued: new ContinuedGrace(context) };
    }
    return this.#grace.continued;
  }

  async #poll(hasPromoted: () => boolean, signal: AbortSignal): Promise<void> {
    if (!canReverse(this.#configured.config)) return;
    using reader = new ClusterReader(this.#configured);
    for (let delayMs = POLL_MS; !signal.aborted;) {
      // It rejects only when the signal is aborted.
      await pause(delayMs, signal).catch(() => undefined);
      if (signal.aborted || this.hasTurned || !(this.#isPending || hasPromoted())) continue;
      const failure = await this.#check(reader, signal, hasPromoted());
      delayMs = failure?.code.endsWith('UNAUTHORISED') ? LOGIN_RETRY_MS : POLL_MS;
    }
  }

  /** Returns the error if a cluster could not be read. Replication and the old source's monitor report it. */
  async #check(
    reader: ClusterReader,
    signal: AbortSignal,
    isPromoted = false,
  ): Promise<SyncerError | undefined> {
    const { logger } = this.#configured;
    const [turn, wasReversed] = [this.#turn, this.#isReversed];
    try {
      if (isPromoted && !this.#isPending) await this.#storePromotion();
      const sides = await orAborted(reader.readBoth(), signal);
      const { source, destination } = wasReversed ? opposite(sides) : sides;
      const isReversed = await orAborted(this.#decide(reader, sides), signal);
      // The promotion renews the leases until the direction changes, so there is no gap.
      if (isReversed !== wasReversed && hasReplaced(opposite({ source, destination })))
        await Promise.race([
          this.#continueGrace(isReversed).started,
          pause(GRACE_OVERLAP_MS, signal),
        ]);
      if (turn !== this.#turn || wasReversed !== this.#isReversed) return undefined;
      let reason = 'a failback has changed the direction of replication';
      if (isReversed === wasReversed) {
        const wasPending = this.#isPending;
        const checkpoint = checkpointBetween(source, destination);
        this.#isPending = isPending(checkpoint);
        // A failback or a resync from a confirmed old primary starts the same direction again.
        if (isPromoted && stageNameOf(checkpoint) === 'resyncing')
          reason = 'a resync has given the old primary a standby again';
        else if (wasPending || !this.#isPending) return undefined;
      }
      logger.info(reason);
      turn.abort(new SyncerError('INTERRUPTED', reason));
      return undefined;
    } catch (error) {
      logger.debug({ reason: errorText(error) }, 'could not check for a failback');
      return toSyncerError(error);
    }
  }

  /**
   * Returns the clusters as the options name them, or undefined if the direction can stay as it is.
   * A start that has data does not depend on the source, which a failover may have to do without.
   */
  async #readAtStart(
    reader: ClusterReader,
    hasTurned: boolean,
    wait: ResolveOptions['wait'],
  ): Promise<Sides | undefined> {
    const { config, logger, errors, signal } = this.#configured;
    const storedId = await config.dataDir.clusterId();
    const read = (side: keyof Sides) => orAborted(reader.readIfReachable(side), signal);
    const destination = await read(this.#isReversed ? 'source' : 'destination');
    const own = destination?.checkpoints.find(({ clusterId }) => clusterId === storedId);
    this.#isPending = isPending(own);
    if (!hasTurned && own !== undefined) return undefined;
    const source = await read(this.#isReversed ? 'destination' : 'source');
    if (source !== undefined && destination !== undefined)
      return this.#isReversed ? opposite({ source, destination }) : { source, destination };
    this.#isPending = (source ?? destination)?.checkpoints.some(isPending) === true;
    const isDirectionUnclear =
      this.#isPending || holdsOtherDirection(storedId, source, destination);
    const lacksPrimary = storedId === undefined && source?.checkpoints.some(isOverwriting) === true;
    if (!hasTurned && !isDirectionUnclear && !lacksPrimary) return undefined;
    const onRetry = (error: SyncerError): void =>
      void errors.record(lacksPrimary ? awaitingPrimary(error) : error);
    const what = 'confirm the failback at both clusters';
    return await wait(until =>
      orAborted(
        retry(() => reader.readBoth(), { logger, signal: until, what, onRetry }),
        until,
      ),
    );
  }

  /** Returns true if this process should replicate against the order of its options. */
  async #decide(reader: ClusterReader, sides: Sides): Promise<boolean> {
    if (this.#isServedElsewhere || hasReplaced(sides)) return false;
    const failback = await this.#findReversal(sides);
    if (!hasReplaced(opposite(sides)) && failback === undefined) {
      if (this.#isSucceededBy(sides)) return false;
      // A cluster that was restored or moved has another ID, and says nothing about the direction.
      const isSamePair =
        !this.#stored?.isPromoted &&
        sides.destination.clusterId === this.#stored?.sourceId &&
        checkpointBetween(sides.source, sides.destination) !== undefined;
      return this.#isReversed && !isSamePair;
    }
    const { config, logger, signal } = this.#configured;
    const reverse = failback ?? checkpointBetween(sides.destination, sides.source);
    const isUnused = reverse === undefined || isPending(reverse) || !isActive(reverse);
    if (this.#isReversed || config.ha || isUnused) return true;
    // Without an election, this process would lock out a service that was set up on another host.
    const client = await reader.client('source');
    const prefix = utf8ToByteString(config.checkpointPrefix);
    const read = () => readRecord(client, prefix, reverse.clusterId);
    const before = await read();
    const name = await findInstance(before, { client, prefix, signal });
    const after = await read();
    // A failback from the source's new ID also changes it.
    const isWritten = after.version !== before.version && after.checkpoint?.successor === undefined;
    this.#isServedElsewhere = name !== undefined || isWritten;
    if (this.#isServedElsewhere)
      logger.warn({ name }, 'another etcd-syncer replicates in the reverse direction');
    return !this.#isServedElsewhere;
  }

  /** True if the stored direction has ended in a promotion, and its standby is replicated as given. */
  #isSucceededBy({ source, destination }: Sides): boolean {
    const ended = source.checkpoints.find(({ clusterId }) => clusterId === this.#stored?.sourceId);
    const current = checkpointBetween(source, destination);
    return isPromoted(ended) && current !== undefined && isActive(current);
  }

  async #findReversal(sides: Sides): Promise<Checkpoint | undefined> {
    const { destEndpoints, dataDir } = this.#configured.config;
    const found = findLatestFailback(opposite(sides), destEndpoints);
    // If the promoted cluster is erased, only the data directory shows that a promotion was not the last.
    const mayBeEarlier = isOpened(found) && this.#stored?.isPromoted && !this.#isReversed;
    if (mayBeEarlier && timeOf(found) < ((await dataDir.history.read()) ?? 0)) return undefined;
    // After its promotion, the options' direction may have begun without a failback.
    const forward = checkpointBetween(sides.source, sides.destination);
    return found && (isActive(found) || !(forward && isActive(forward))) ? found : undefined;
  }

  async #readStored(): Promise<StoredDirection | undefined> {
    const { config, logger } = this.#configured;
    try {
      return await config.dataDir.direction.read();
    } catch (error) {
      logger.warn({ reason: errorText(error) }, 'taking the direction from the clusters');
      return undefined;
    }
  }

  /** @param sourceId undefined unless a failback has led to this direction */
  async #store(isReversed: boolean, sourceId: bigint | undefined): Promise<void> {
    const { config } = this.#configured;
    const { sourceEndpoints, destEndpoints } = isReversed ? reverseConfig(config) : config;
    const next = sourceId === undefined ? undefined : { sourceId, sourceEndpoints, destEndpoints };
    if (next !== undefined) await config.dataDir.direction.writeIfChanged(next);
    else if (this.#stored !== undefined) await config.dataDir.direction.remove();
    this.#stored = next;
  }

  /** If the promoted cluster is erased, the earlier promotion must not pass for that of an aborted failback. */
  async #storePromotion(): Promise<void> {
    if (this.#stored === undefined || this.#stored.isPromoted) return;
    this.#stored = { ...this.#stored, isPromoted: true };
    await this.#configured.config.dataDir.direction.write(this.#stored);
  }

  #use(isReversed: boolean, hasFailedBack = this.#stored !== undefined): void {
    const { config } = this.#configured;
    this.#isReversed = isReversed;
    // After a failback, no operator is there to add a learner to the new source.
    const forward = hasFailedBack ? { ...config, join: config.source === 'raft' } : config;
    this.#config = isReversed ? reverseConfig(config) : forward;
  }
}

function isPending(checkpoint: Checkpoint | undefined): boolean {
  return checkpoint?.writer === FAILBACK_WRITER;
}

/** True if the one cluster that responds suggests that a failback has reversed the local data's direction. */
function holdsOtherDirection(
  storedId: bigint | undefined,
  source: ClusterCheckpoints | undefined,
  destination: ClusterCheckpoints | undefined,
): boolean {
  if (storedId === undefined) return false;
  if (destination !== undefined)
    return (
      destination.clusterId === storedId &&
      destination.checkpoints.some(each => each.policy.history)
    );
  return (
    source !== undefined &&
    source.clusterId !== storedId &&
    isFailback({ clusterId: storedId }, source)
  );
}

/** True for the checkpoint at a cluster that a failback has made the standby. */
function isOverwriting(checkpoint: Checkpoint): boolean {
  return checkpoint.policy.followsFailback && isActive(checkpoint);
}

function awaitingPrimary({ code, message }: SyncerError): SyncerError {
  const reason = `a failback has made the cluster at --dest-endpoints the primary, and it cannot be read: ${message}`;
  const text =
    'Start the primary. If it is lost, stop etcd-syncer, and fail over with `etcd-syncer promote --accept-loss --standby-only`.';
  return new SyncerError(code, reason, {}, { next: { action: 'supply', needs: 'primary', text } });
}
