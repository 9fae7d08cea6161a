import * as z from 'zod';
import type { Context } from '../../config/context.ts';
import { openRemote } from '../admin-client.ts';
import type { Mode } from '../mode.ts';
import { type FailoverStatus, undecided } from '../status/fields/failover-status.ts';
import type { HaStatus } from '../status/fields/ha-status.ts';
import { Poll } from '../status/probes/poll.ts';
import { identify } from './identify.ts';

const POLL_MS = 3_000;
const TIMEOUT_MS = 2_000;

const OWN_YES = z.object({
  // Two instances that each take the other for the active one must not confirm each other.
  failover: z.strictObject({ answer: z.literal('yes') }),
  overview: z.object({
    failover: z.object({ text: z.string().max(64), state: z.enum(['good', 'warning']) }),
  }),
});
const OTHER_ANSWER = z.object({
  failover: z.object({
    answer: z.enum(['no', 'unknown']),
    reason: z.string().max(2_000),
    code: z.string().max(64).optional(),
  }),
});

/** A passive instance forwards a failover, so the receiving instance says whether one would work. */
export class ActiveAnswer {
  readonly #context: Context;
  readonly #mode: Pick<Mode, 'status' | 'haClusters'>;
  readonly #poll = new Poll<FailoverStatus>({
    subject: () => this.#receiver?.url,
    read: url => this.#ask(url),
    intervalMs: POLL_MS,
  });

  constructor(context: Context, mode: Pick<Mode, 'status' | 'haClusters'>) {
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

  start(): AsyncDisposable {
    return this.#poll.start();
  }

  get #receiver(): HaStatus['writer'] {
    const ha = this.#context.config.ha ? this.#mode.status().ha : undefined;
    return ha?.role === 'writer' ? undefined : (ha?.writer ?? ha?.preferred);
  }

  async #ask(url: string): Promise<FailoverStatus> {
    const { config, logger } = this.#context;
    const clusters = this.#mode.haClusters;
    if (clusters === undefined) return undecided('this instance has not joined the election yet');
    using other = await openRemote(config, logger, url);
    await identify(config, other, clusters);
    const response = await other.call({ method: 'GET', path: '/status', timeoutMs: TIMEOUT_MS });
    const summary = OWN_YES.safeParse(response).data?.overview.failover;
    if (summary !== undefined) return { answer: 'yes', via: { url, ...summary } };
    return (
      OTHER_ANSWER.safeParse(response).data?.failover ??
      undecided(`the instance at ${url} would run it: see its status`)
    );
  }
}
