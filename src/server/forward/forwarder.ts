import { setTimeout as sleep } from 'node:timers/promises';
import * as z from 'zod';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { parseBody, readJson, replyJson } from '../../base/http/reply.ts';
import type { Context } from '../../config/context.ts';
import { instanceUrl } from '../../config/own-urls.ts';
import { openRemote } from '../admin-client.ts';
import type { Route } from '../http/routes.ts';
import type { Mode } from '../mode.ts';
import type { ClusterIds } from '../same-clusters.ts';
import { identify, identifyRoute } from './identify.ts';

export const FORWARD_PATH = '/v1/forward';
export const MAX_FORWARDED_MS = 3_600_000;
/** A repair request can have 4 MiB. */
const MAX_BODY_BYTES = 5 * 1024 * 1024;
/** A command that follows an operation polls far more often than this. */
const IDLE_MS = 2_000;

const FORWARDED = z.strictObject({
  /** The URL of the instance, as this one's /status names it. */
  to: z.string(),
  method: z.enum(['GET', 'POST']),
  /** The query is for an active instance of 0.6.0. */
  path: z
    .string()
    .regex(
      /^\/(status|v1\/(promote|switchover|failback|resync|repair|check-result|auth)(\/[a-z-]+){0,2}(\?rehearsal)?)$/,
    ),
  body: z.unknown().optional(),
  timeout_ms: z.number().int().min(1).max(MAX_FORWARDED_MS),
});

export type Forwarded = z.infer<typeof FORWARDED>;

/**
 * Forwards an operator's requests from a passive instance to the active one, with the credentials
 * that the instances share. The operator may have only the admin socket, and no route to the other
 * host. A caller cannot choose the address, and a request is never forwarded twice.
 */
export class Forwarder {
  readonly #context: Context;
  readonly #mode: Pick<Mode, 'status' | 'haClusters'>;
  /**
   * The instances that have been identified, by URL. They stay valid, because the operation that a
   * command follows may itself end the election.
   */
  readonly #identified = new Map<string, ClusterIds>();
  #lastUsedMs = Number.NEGATIVE_INFINITY;

  constructor(context: Context, mode: Pick<Mode, 'status' | 'haClusters'>) {
    this.#context = context;
    this.#mode = mode;
  }

  get routes(): readonly Route[] {
    const { config } = this.#context;
    const handle: Route['handle'] = async (request, response) => {
      const forwarded = parseBody(FORWARDED, await readJson(request, MAX_BODY_BYTES));
      replyJson(response, await this.#forward(forwarded));
    };
    return [
      { method: 'POST', path: FORWARD_PATH, access: 'operator', handle },
      identifyRoute(config, instanceUrl(config), () => this.#mode.haClusters),
    ];
  }

  /** Waits until no command is following an operation through this instance. */
  async idle(stopping: AbortSignal): Promise<void> {
    while (!stopping.aborted && performance.now() - this.#lastUsedMs < IDLE_MS) await sleep(100);
  }

  async #forward({ to, timeout_ms: timeoutMs, ...request }: Forwarded): Promise<unknown> {
    const { config, logger } = this.#context;
    const { writer, preferred } = this.#mode.status().ha ?? {};
    const isNamed = to === (writer ?? preferred)?.url;
    const clusters = isNamed ? this.#mode.haClusters : this.#identified.get(to);
    if (clusters === undefined)
      throw new SyncerError('STATUS_UNREACHABLE', 'that instance is not the active one');
    this.#lastUsedMs = performance.now();
    using other = await openRemote(config, logger, to);
    const isStatus = request.path === '/status';
    try {
      await identify(config, other, clusters);
    } catch (error) {
      if (!(isStatus && this.#identified.has(to))) throw error;
      // A command keeps following a busy instance, but only a proven one gets the token.
      logger.debug({ to, reason: errorText(error) }, 'reading the status without the admin token');
      return await other.call({ ...request, timeoutMs });
    }
    this.#identified.set(to, clusters);
    if (!isStatus) logger.info({ to, path: request.path }, 'forwarding an admin request');
    return await other.call({ ...request, asOperator: isStatus ? 'if-possible' : true, timeoutMs });
  }
}
