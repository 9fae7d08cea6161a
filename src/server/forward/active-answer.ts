import * as z from 'zod';
import { SyncerError } from '../../base/errors/errors.ts';
import type { Context } from '../../config/context.ts';
import { storeRevision } from '../../promotion/stored-revision.ts';
import { type FailoverStatus, undecided } from '../../status/failover-status.ts';
import type { HaStatus } from '../../status/ha-status.ts';
import { openRemote } from '../admin-client.ts';
import type { Mode } from '../mode.ts';
import { Poll } from '../status/probes/poll.ts';
import type { Status } from '../status/status.ts';
import { identify } from './identify.ts';

const POLL_MS = 3_000;
const STATUS = { path: '/status', timeoutMs: 2_000 };
/** The other instance first waits for its `SpotCheck`. */
const FRESH_STATUS = { path: '/status?fresh', timeoutMs: 5_000 };

const RISKS = z.array(z.string().max(2_000)).max(32).optional().catch(undefined);
const OWN_YES = z.object({
  // Two instances that each take the other for the active one must not confirm each other.
  failover: z.strictObject({ answer: z.literal('yes') }),
  overview: z.object({
    failover: z.object({
      text: z.string().max(64),
      state: z.enum(['good', 'warning']),
      risks: RISKS,
    }),
  }),
});
const OTHER_ANSWER = z.object({
  failover: z.object({
    answer: z.enum(['no', 'unknown']),
    reason: z.string().max(2_000),
    code: z.string().max(64).optional(),
  }),
});
const PROGRESS = z.object({
  replicated_at: z.iso.datetime().optional(),
  source_serving: z.object({ revision: z.int().positive() }).optional(),
});

type PassiveMode = Pick<Mode, 'status' | 'haClusters' | 'confirmFailover' | 'currentConfig'>;

/**
 * A passive instance forwards a failover, so the receiving instance says whether one would work.
 * What that instance knows of both clusters' progress is kept, in case it fails.
 */
export class ActiveAnswer {
  readonly #context: Context;
  readonly #mode: PassiveMode;
  readonly #poll = new Poll<FailoverStatus>({
    subject: () => this.#receiver?.url,
    read: url => this.#ask(url, STATUS),
    intervalMs: POLL_MS,
  });
  #replicatedAt: string | undefined;

  constructor(context: Context, mode: PassiveMode) {
    this.#context = context;
    this.#mode = mode;
  }

  /** undefined if this instance would carry out the failover itself. */
  get status(): FailoverStatus | undefined {
    const receiver = this.#receiver;
    if (receiver === undefined) return undefined;
    const { value, error } = this.#poll.result ?? {};
    const silence = `the instance ${receiver.name} at ${receiver.url} would run it, and has not answered`;
    return value ?? undecided(error ? `${silence}: ${error.message}` : `${silence} yet`);
  }

  /** Returns the other instance's last `replicated_at`, until this one's status outdates it. */
  lastReplicatedAt({ phase, replicated_at }: Status): string | undefined {
    if (replicated_at !== undefined || phase === 'bootstrapping' || phase === 'promoted')
      this.#replicatedAt = undefined;
    return this.#replicatedAt;
  }

  start(): AsyncDisposable {
    return this.#poll.start();
  }

  /** Runs `Mode.confirmFailover` at the instance that would carry out the failover. */
  async confirm(): Promise<void> {
    const url = this.#receiver?.url;
    if (url === undefined) return await this.#mode.confirmFailover();
    const status = await this.#ask(url, FRESH_STATUS);
    if (status.answer !== 'yes')
      throw new SyncerError('PROMOTE_INCONSISTENT', `${url} reports that ${status.reason}`);
  }

  get #receiver(): HaStatus['writer'] {
    const ha = this.#context.config.ha ? this.#mode.status().ha : undefined;
    return ha?.role === 'writer' ? undefined : (ha?.writer ?? ha?.preferred);
  }

  async #ask(url: string, request: typeof STATUS): Promise<FailoverStatus> {
    const { config, logger } = this.#context;
    const clusters = this.#mode.haClusters;
    if (clusters === undefined) return undecided('this instance has not joined the election yet');
    using other = await openRemote(config, logger, url);
    await identify(config, other, clusters);
    const response = await other.call({ method: 'GET', asOperator: 'if-possible', ...request });
    await this.#keepProgress(response, clusters.source);
    const summary = OWN_YES.safeParse(response).data?.overview.failover;
    if (summary !== undefined) return { answer: 'yes', via: { url, ...summary } };
    return (
      OTHER_ANSWER.safeParse(response).data?.failover ??
      undecided(`the instance at ${url} would run it: see its status`)
    );
  }

  async #keepProgress(response: unknown, sourceId: bigint | undefined): Promise<void> {
    const { replicated_at, source_serving } = PROGRESS.safeParse(response).data ?? {};
    // An instance that is only preferred has not replicated anything.
    if (this.#mode.status().ha?.writer !== undefined) this.#replicatedAt = replicated_at;
    if (source_serving === undefined || sourceId === undefined) return;
    const config = (await this.#mode.currentConfig?.()) ?? this.#context.config;
    await storeRevision({ ...this.#context, config }, sourceId, source_serving.revision);
  }
}
