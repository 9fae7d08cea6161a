import * as z from 'zod';
import { isAboutDestination, isRetried } from '../../base/errors/error-codes.ts';
import { errorText, type SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { replyJson } from '../../base/http/reply.ts';
import { withTimeout } from '../../base/util/pause.ts';
import { isRehearsing } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { instanceUrl } from '../../config/own-urls.ts';
import { NO_LEASE } from '../../etcd/client/own-writes.ts';
import { openRemote } from '../../server/admin-client.ts';
import type { Route } from '../../server/http/routes.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { ElectionFallback } from '../ha/election-fallback.ts';
import type { InstanceIdentity, Leader } from '../ha/leader-key.ts';
import { LOCAL_REHEARSAL_FORMAT } from './local-record.ts';
import type { RehearsalTracker } from './tracker.ts';

const PATH = '/ha/rehearsal';
const TIMEOUT_MS = 2_000;
/** How long the active instance has to reconnect to a standby that has returned. */
const RECONNECT_MS = 15_000;

const ANSWER = z.object({
  active: z.boolean(),
  reads_standby: z.boolean(),
  record: z.string().transform(LOCAL_REHEARSAL_FORMAT.parse).optional(),
});

/** The route at which other instances ask this one about a rehearsal. */
export function rehearsalRoute(tracker: RehearsalTracker, isElected: () => boolean): Route {
  const answer = (): z.input<typeof ANSWER> => ({
    active: isElected(),
    reads_standby: tracker.blocker === undefined,
    record: tracker.current && LOCAL_REHEARSAL_FORMAT.print(tracker.current),
  });
  return {
    method: 'GET',
    path: PATH,
    access: 'operator',
    handle: (_, response) => replyJson(response, answer()),
  };
}

/** Answers a passive instance's questions from the data directory's record, and by asking the active one. */
export class RehearsalPeers implements ElectionFallback {
  readonly #context: ModeContext;
  readonly #tracker: RehearsalTracker;
  readonly #sourceId: bigint;
  #lastLeader: Leader | undefined;
  /** The instance that is active without a leader key. It may get one only after the rehearsal. */
  #keyless: Leader | undefined;
  /** How long it is waited for then. */
  #graceEndMs = 0;
  /** Since when only this instance has been able to read the standby. */
  #aheadSinceMs: number | undefined;
  #asking: Promise<void> | undefined;

  constructor(context: ModeContext, tracker: RehearsalTracker, sourceId: bigint) {
    this.#context = context;
    this.#tracker = tracker;
    this.#sourceId = sourceId;
  }

  get lastElected(): InstanceIdentity | undefined {
    return this.#tracker.current?.active;
  }

  get receiver(): InstanceIdentity | undefined {
    return this.#tracker.current?.holder ?? this.lastElected;
  }

  noteLeader(leader: Leader): void {
    this.#aheadSinceMs = undefined;
    this.#lastLeader = leader;
    this.#keyless = undefined;
  }

  async checkpointOr(read: () => Promise<Checkpoint | undefined>): Promise<Checkpoint | undefined> {
    let found: Checkpoint | undefined = this.#tracker.current?.checkpoint;
    if (found !== undefined) return found;
    try {
      found = await read();
      if (isRehearsing(found)) await this.#tracker.refresh(this.#sourceId);
      if (found === undefined || isRehearsing(found)) await this.#fetchRecord();
    } catch (error) {
      if (!(await this.excuses(toSyncerError(error)))) throw error;
    }
    return this.#tracker.current?.checkpoint ?? found;
  }

  async excuses({ code }: SyncerError): Promise<boolean> {
    if (!isAboutDestination(code) || code === 'DEST_PROMOTED') return false;
    const fetching = this.#fetchRecord();
    // An ordinary takeover must not wait for an instance that is gone.
    if (!isRetried(code)) await fetching;
    return this.#tracker.current !== undefined;
  }

  async findActive(isReadable: boolean): Promise<Leader | undefined> {
    for (const candidate of this.#candidates) {
      const answer = await this.#ask(candidate);
      if (answer?.record) await this.#tracker.noteReplacement(answer.record);
      if (answer?.active !== true) continue;
      const nowMs = performance.now();
      this.#keyless = candidate;
      if (this.#tracker.current !== undefined) this.#graceEndMs = nowMs + RECONNECT_MS;
      this.#aheadSinceMs =
        isReadable && !answer.reads_standby ? (this.#aheadSinceMs ?? nowMs) : undefined;
      return nowMs - (this.#aheadSinceMs ?? nowMs) < RECONNECT_MS ? candidate : undefined;
    }
    return undefined;
  }

  get #candidates(): readonly Leader[] {
    const { current } = this.#tracker;
    if (current === undefined)
      return this.#keyless && performance.now() < this.#graceEndMs ? [this.#keyless] : [];
    const { active = this.#lastLeader, holder, standbyId: destination } = current;
    const instances = holder?.url === active?.url ? [active] : [active, holder];
    return instances.flatMap(each =>
      each ? { ...each, destination, createRevision: 0, leaseId: NO_LEASE } : [],
    );
  }

  /** Never rejects. */
  async #fetchRecord(): Promise<void> {
    if (this.#tracker.current !== undefined) return;
    this.#asking ??= this.#ask(this.#lastLeader).then(async answer => {
      if (answer?.record?.checkpoint.clusterId === this.#sourceId)
        await this.#tracker.adopt(answer.record);
      this.#asking = undefined;
    });
    await this.#asking;
  }

  async #ask(instance: InstanceIdentity | undefined): Promise<z.output<typeof ANSWER> | undefined> {
    const { config, logger } = this.#context;
    if (instance === undefined || instance.url === instanceUrl(config)) return undefined;
    try {
      using remote = await openRemote(config, logger, instance.url);
      const signal = withTimeout(this.#context.signal, TIMEOUT_MS);
      return ANSWER.parse(
        await remote.call({ method: 'GET', path: PATH, asOperator: true, signal }),
      );
    } catch (error) {
      logger.debug(
        { url: instance.url, reason: errorText(error) },
        'could not ask about a rehearsal',
      );
      return undefined;
    }
  }
}
