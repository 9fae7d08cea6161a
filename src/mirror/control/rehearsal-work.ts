import { setTimeout as sleep } from 'node:timers/promises';
import { isRetried } from '../../base/errors/error-codes.ts';
import { SyncerError } from '../../base/errors/errors.ts';
import { startTask } from '../../base/tasks.ts';
import { startRepeating } from '../../base/util/pause.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import type { RehearsalStatus } from '../../status/rehearsal-status.ts';
import type { SaveOutcome } from '../../old-source/save-rehearsal.ts';
import type { ModeContext } from '../../server/mode.ts';
import { refuseDuringRehearsal } from './admission.ts';
import type { Promoter } from '../promote/promoter.ts';
import { RehearsalLeases } from '../rehearsal/leases.ts';
import { discardRehearsal } from '../rehearsal/take-back.ts';
import type { RehearsalTracker } from '../rehearsal/tracker.ts';
import type { Attempt } from './replicate.ts';
import type { Facts } from './role.ts';
import type { Outcome } from './role-loop.ts';

const POLL_MS = 50;

/** The I/O of the roles `rehearsing` and `discarding`. */
export class RehearsalWork {
  readonly #context: ModeContext;
  readonly #tracker: RehearsalTracker;
  readonly #promoter: Promoter;
  #leases: RehearsalLeases | undefined;

  constructor(context: ModeContext, tracker: RehearsalTracker, promoter: Promoter) {
    this.#context = context;
    this.#tracker = tracker;
    this.#promoter = promoter;
  }

  get status(): RehearsalStatus | undefined {
    const { status } = this.#tracker;
    return status && { ...status, leases: this.#leases?.status };
  }

  /** See `Facts.request`. */
  request(attempt: Attempt | undefined): Facts['request'] {
    const request = this.#promoter.waitingRequest;
    if (request === undefined) return undefined;
    const refusal =
      refuseDuringRehearsal(request) ?? (request.dryRun ? this.#tracker.blocker : undefined);
    if (refusal !== undefined) return refusal;
    if (!request.dryRun) return 'failover';
    // A waiting dry run reads the data directory once the attempt has given up on the source.
    return attempt?.receiver === undefined
      ? 'dry run'
      : new SyncerError('PROMOTE_CALLED_OFF', 'etcd-syncer was starting: repeat the command');
  }

  /** Waits for the next event of the rehearsal. Returns undefined if the attempt ends first. */
  async hold(attempt: Attempt): Promise<Outcome | undefined> {
    const started_at = this.#tracker.status?.started_at;
    this.#context.logger.warn({ started_at }, 'replication waits for the end of a rehearsal');
    try {
      for (; !attempt.hasEnded; await sleep(POLL_MS)) {
        const { current } = this.#tracker;
        if (current === undefined) return 'rehearsal-ended';
        const request = this.request(attempt);
        if (request !== undefined && request !== 'dry run') return 'requested';
        this.#leases ??=
          attempt.receiver &&
          new RehearsalLeases(this.#context, attempt.receiver, current.checkpoint);
      }
      return undefined;
    } finally {
      await this.#leases?.[Symbol.asyncDispose]();
      this.#leases = undefined;
    }
  }

  /** Makes the destination a standby again, unless the waiting failover is cancelled first. */
  async discard(until: AbortSignal): Promise<void> {
    const context = this.#context;
    const request = this.#promoter.waitingRequest;
    this.#promoter.noteRehearsalEnding();
    using _task = startTask('ending the rehearsal');
    const cancelled = new AbortController();
    await using _cancellation = startRepeating(async () => {
      if (this.#promoter.waitingRequest !== request)
        cancelled.abort(new SyncerError('PROMOTE_CALLED_OFF', 'the failover was cancelled'));
    }, POLL_MS);
    await this.#tracker.refresh();
    const { current, blocker } = this.#tracker;
    // Like any failover, this one waits for a standby that is down.
    if (blocker !== undefined && !isRetried(blocker.code)) throw blocker;
    let saved: SaveOutcome | undefined;
    if (current !== undefined) {
      // No leadership gates this client, because a full standby grants no lease.
      using client = await destinationCluster(context).connect();
      const signal = AbortSignal.any([until, cancelled.signal]);
      saved = await discardRehearsal(
        {
          context,
          client,
          checkpoint: current.checkpoint,
          confirmedId: request?.standbyId,
          signal,
        },
        request,
      );
      await this.#tracker.end();
    }
    this.#promoter.noteRehearsalEnded(saved);
  }
}
