import * as z from 'zod';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { RequestError, readJson, replyJson } from '../../base/http/reply.ts';
import { repeat, startRepeating, withTimeout } from '../../base/util/pause.ts';
import { advertiseUrls } from '../../config/own-urls.ts';
import { openRemote } from '../../server/admin-client.ts';
import type { Route } from '../../server/http/routes.ts';
import type { ModeContext } from '../../server/mode.ts';
import { type InstanceIdentity, isSameInstance } from '../ha/leader-key.ts';
import { appendPeerUrls } from '../ha/learner-record.ts';
import type { LearnerReplacement } from '../source-api/driver.ts';
import { LOCAL_REHEARSAL_FORMAT, type LocalRehearsal } from './local-record.ts';
import type { RehearsalTracker } from './tracker.ts';

const PATH = '/ha/rehearsal/learner';
const INTERVAL_MS = 2_000;
const CANCEL_POLL_MS = 50;
const TIMEOUT_MS = 2_000;

const ANNOUNCEMENT = z.object({ record: z.string().transform(LOCAL_REHEARSAL_FORMAT.parse) });

interface RescueOptions {
  readonly tracker: RehearsalTracker;
  readonly self: InstanceIdentity;
  /** True while no other instance is known to be active, and this one cannot be elected. */
  readonly isStranded: () => boolean;
  readonly replace: (replacement: LearnerReplacement) => Promise<bigint>;
}

/**
 * Takes over the learner of an instance that has died while a rehearsing standby allows no election.
 * It makes this instance the holder in the data directory's record, and a holder receives unelected.
 */
export class LearnerRescue {
  readonly #context: ModeContext;
  readonly #options: RescueOptions;
  #failure: SyncerError | undefined;

  constructor(context: ModeContext, options: RescueOptions) {
    this.#context = context;
    this.#options = options;
  }

  /** Why this instance receives nothing, with the remedy. */
  get blocker(): SyncerError | undefined {
    return this.#isNeeded ? this.#failure : undefined;
  }

  /** Runs until the signal is aborted. Never rejects. */
  run(signal: AbortSignal): Promise<void> {
    const step = async (): Promise<void> => {
      if (this.#isNeeded) await this.#replace(signal);
      else this.#failure = undefined;
      await this.#announce(signal);
    };
    return repeat(step, INTERVAL_MS, signal);
  }

  get #isNeeded(): boolean {
    const { tracker, self, isStranded } = this.#options;
    const learner = tracker.current?.learner;
    return learner !== undefined && learner.instanceId !== self.id && isStranded();
  }

  async #replace(stopping: AbortSignal): Promise<void> {
    const { config, logger, errors } = this.#context;
    const { tracker, self, replace } = this.#options;
    const before = tracker.current;
    if (before?.learner === undefined) return;
    const { learner: record, holder: formerHolder, checkpoint } = before;
    const cancelled = new AbortController();
    await using _cancellation = startRepeating(async () => {
      if (!this.#isNeeded) cancelled.abort();
    }, CANCEL_POLL_MS);
    const signal = AbortSignal.any([stopping, cancelled.signal]);
    try {
      const memberId = await replace({ clusterId: checkpoint.clusterId, record, signal, stopping });
      logger.warn(
        { member_id: memberId.toString(16) },
        'replaced the learner of an instance that does not respond',
      );
      const peerUrls = appendPeerUrls(record.peerUrls, advertiseUrls(config));
      const learner = { ...record, instanceId: self.id, memberId, peerUrls, handOver: undefined };
      await tracker.noteReplacement({ ...before, learner, holder: self, formerHolder });
    } catch (cause) {
      if (signal.aborted) return;
      const text = `the standby allows no election, and the learner cannot be replaced without one (${errorText(cause)}): repair the standby, or start or reconnect the instance that received last`;
      const failure = new SyncerError('DEST_UNREACHABLE', text, {}, { cause });
      if (text !== this.#failure?.message) errors.report(failure);
      this.#failure = failure;
    }
  }

  /** Until the standby records the replacement, the former holder has no other way to find this instance. */
  async #announce(stopping: AbortSignal): Promise<void> {
    const { config, logger } = this.#context;
    const { tracker, self } = this.#options;
    const { current } = tracker;
    if (!(current?.formerHolder && current.holder && isSameInstance(current.holder, self))) return;
    const { url } = current.formerHolder;
    try {
      using remote = await openRemote(config, logger, url);
      const body = { record: LOCAL_REHEARSAL_FORMAT.print(current) };
      const signal = withTimeout(stopping, TIMEOUT_MS);
      await remote.call({ method: 'POST', path: PATH, body, asOperator: true, signal });
    } catch (error) {
      logger.debug({ url, reason: errorText(error) }, 'could not announce the new learner');
    }
  }
}

/** The route at which another instance announces that it has replaced this one's learner. */
export function replacementRoute(
  tracker: RehearsalTracker,
  yieldTo: (holder: InstanceIdentity) => void,
): Route {
  return {
    method: 'POST',
    path: PATH,
    access: 'operator',
    handle: async (request, response) => {
      const announced = parseAnnouncement(await readJson(request));
      await tracker.noteReplacement(announced);
      const { learner, holder } = tracker.current ?? {};
      if (holder && learner?.memberId === announced.learner?.memberId) yieldTo(holder);
      replyJson(response, {});
    },
  };
}

function parseAnnouncement(body: unknown): LocalRehearsal {
  try {
    return ANNOUNCEMENT.parse(body).record;
  } catch {
    throw new RequestError(400, 'the request body is not the record of a rehearsal');
  }
}
