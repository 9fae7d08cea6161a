import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { pause, startRepeating } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import { isSuccessor } from '../../base/util/successor-id.ts';
import { checkpointKey } from '../../checkpoint/checkpoint.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import type { RehearsalStatus } from '../../status/rehearsal-status.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { ModeContext } from '../../server/mode.ts';
import { MIN_BALLAST_BYTES } from '../../storage/data-dir/ballast.ts';
import { type LocalRehearsal, localRehearsal } from './local-record.ts';
import { type RehearsalRecord, readRehearsal, statusOf } from './record.ts';
import { type FoundKeys, reconcile, StandbyKeys, supersedes } from './standby-keys.ts';

const POLL_MS = 250;
/** Each rejected login costs the standby a password hash. */
const RETRY_MS = 2_000;
const DEADLINE_MS = 2_000;

/**
 * Knows whether a rehearsal is in progress, whatever its clients do to the standby, and keeps the
 * data directory's record of it. It only observes: ../control/role.ts decides what follows.
 */
export class RehearsalTracker {
  readonly #context: ModeContext;
  readonly #isElected: () => boolean;
  #current: LocalRehearsal | undefined;
  #last: RehearsalRecord | undefined;
  #readFailure: SyncerError | undefined;
  /** Kept for as long as a rehearsal lasts. */
  #client: EtcdClient | undefined;
  #updates: Promise<void> = Promise.resolve();

  constructor(context: ModeContext, isElected: () => boolean) {
    this.#context = context;
    this.#isElected = isElected;
  }

  get current(): LocalRehearsal | undefined {
    return this.#current;
  }

  /** Why the rehearsal cannot end until the operator has repaired the standby. */
  get blocker(): SyncerError | undefined {
    return this.#current && this.#readFailure && withRemedy(this.#readFailure);
  }

  get status(): RehearsalStatus | undefined {
    if (this.#current === undefined) return this.lastStatus;
    return { ...statusOf(this.#current.record), undo_blocker: this.blocker?.message };
  }

  /** The last rehearsal that has ended. */
  get lastStatus(): RehearsalStatus | undefined {
    return this.#last?.ended_ms === undefined ? undefined : statusOf(this.#last);
  }

  /** Polls the standby during each rehearsal, until the result is disposed of. */
  start(): AsyncDisposable {
    const polling = startRepeating(async signal => {
      await this.refresh();
      await this.#update(async () => {
        if (this.#current)
          await this.#context.config.dataDir.ballast.keep(MIN_BALLAST_BYTES, signal);
      });
      // It rejects only when the signal is aborted.
      if (this.blocker) await pause(RETRY_MS, signal).catch(() => undefined);
    }, POLL_MS);
    return {
      [Symbol.asyncDispose]: async () => {
        const stopping = polling[Symbol.asyncDispose]();
        // This ends a read that is waiting for a dead host.
        this.#disconnect();
        await Promise.all([stopping, this.#updates]);
        this.#disconnect();
      },
    };
  }

  /** Reads the data directory's record. If that is damaged, the standby's keys replace it later. */
  load(): Promise<void> {
    return this.#update(async () => {
      this.#disconnect();
      this.#last = undefined;
      this.#current = await localRehearsal(this.#context.config.dataDir).read();
    });
  }

  /** Reads the standby, if a rehearsal is known or `sourceId` is given. A failure becomes `blocker`. */
  refresh(sourceId?: bigint): Promise<void> {
    return this.#update(async () => {
      const id = sourceId ?? this.#current?.checkpoint.clusterId;
      if (id === undefined) return;
      const found = await this.#read(id);
      this.#last = found?.record ?? this.#last;
      await this.#store(found ? reconcile(this.#current, found) : this.#current);
    });
  }

  /** Records the rehearsal that this instance is starting. Rejects unless the record is durable. */
  async begin(sourceId: bigint): Promise<void> {
    await this.refresh(sourceId);
    if ((await localRehearsal(this.#context.config.dataDir).read()) !== undefined) return;
    throw (
      this.#readFailure ??
      new SyncerError('DATA_DIR', 'could not record the rehearsal in the data directory')
    );
  }

  /** Takes the active instance's record, for a standby that was damaged before this one read it. */
  adopt(rehearsal: LocalRehearsal): Promise<void> {
    return this.#update(() => this.#store(this.#current ?? rehearsal));
  }

  /** Takes the learner and its holder from `other`, if that has replaced the known one. */
  async noteReplacement(other: LocalRehearsal): Promise<void> {
    const { learner, holder, formerHolder } = other;
    const isNew = (): boolean => isSuccessor(learner?.memberId, this.#current?.learner?.memberId);
    // An update may have to wait for a standby that is down.
    if (!isNew()) return;
    await this.#update(async () => {
      if (this.#current && isNew())
        await this.#store({ ...this.#current, learner, holder, formerHolder });
    });
  }

  /** Forgets the rehearsal that this instance has ended. */
  async end(): Promise<void> {
    await this.refresh();
    await this.#update(() => this.#store(undefined));
  }

  /** Reads `lastStatus`, with the client of a pipeline that is writing. Never rejects. */
  async readLast(client: EtcdClient, sourceId: bigint, signal: AbortSignal): Promise<void> {
    const { config, logger } = this.#context;
    const key = checkpointKey(utf8ToByteString(config.checkpointPrefix), sourceId);
    const what = 'read the last rehearsal';
    try {
      this.#last = await retry(() => readRehearsal(client, key), { logger, signal, what });
    } catch (error) {
      logger.debug({ reason: errorText(error) }, `could not ${what}`);
    }
  }

  /** One at a time, so that an older observation never replaces a newer one. Failures are reported. */
  #update(work: () => Promise<void>): Promise<void> {
    this.#updates = this.#updates.then(work).catch((error: unknown) => {
      this.#context.errors.record(toSyncerError(error));
    });
    return this.#updates;
  }

  async #read(sourceId: bigint): Promise<FoundKeys | undefined> {
    const { config, errors, signal } = this.#context;
    try {
      this.#client ??= await destinationCluster(this.#context).connect({ deadlineMs: DEADLINE_MS });
      const keys = new StandbyKeys(this.#client, config.checkpointPrefix, sourceId);
      const found = await keys.read(config.ha);
      if (config.ha) await this.#repairElection(keys, found);
      this.#readFailure = undefined;
      return found;
    } catch (error) {
      const failure = toSyncerError(error);
      if (failure.code !== this.#readFailure?.code && !signal.aborted)
        errors.report(withRemedy(failure));
      this.#readFailure = failure;
      return undefined;
    }
  }

  /** A full standby refuses this. Each poll tries again, including the one that finds the rehearsal ended. */
  async #repairElection(keys: StandbyKeys, found: FoundKeys): Promise<void> {
    const known = this.#current;
    // A cluster that a test has rebuilt is the standby once an undo has put the checkpoint there.
    if (known === undefined || (known.standbyId !== found.standbyId && !found.checkpoint)) return;
    const learner = known.learner && { ...known.learner, destination: found.standbyId };
    try {
      await keys.clearMalformedLeader();
      if (learner && supersedes(learner, found.learner) && this.#isElected())
        await keys.restoreLearner(learner);
    } catch (error) {
      this.#context.logger.debug(
        { reason: errorText(error) },
        "could not repair the election's keys",
      );
    }
  }

  async #store(next: LocalRehearsal | undefined): Promise<void> {
    const file = localRehearsal(this.#context.config.dataDir);
    this.#current = next;
    if (next !== undefined) return await file.writeIfChanged(next);
    this.#disconnect();
    await this.#context.config.dataDir.ballast.release();
    await file.remove();
  }

  #disconnect(): void {
    this.#client?.close();
    this.#client = undefined;
  }
}

function withRemedy({ code, message }: SyncerError): SyncerError {
  const text =
    code === 'DEST_UNAUTHORISED' || code === 'DEST_PERMISSION'
      ? `the standby refuses etcd-syncer's login (${message}): reverse the test's change to authentication there, or restart etcd-syncer with a --dest-user that has the root role`
      : `the standby cannot be read (${message}): start its members, or restore the connection to them`;
  return new SyncerError(code, text);
}
