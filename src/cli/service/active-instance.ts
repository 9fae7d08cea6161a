import { setTimeout as sleep } from 'node:timers/promises';
import { toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { modeFacts } from '../../config/mode-facts.ts';
import type { AdminRequest, RunningSyncer } from '../../server/admin-client.ts';
import { FORWARD_PATH, type Forwarded } from '../../server/forward/forwarder.ts';
import type { Status } from '../../server/status/status.ts';
import { hasOutcome } from '../../server/status/text/failback-text.ts';
import { fetchStatus } from '../inspect/status.ts';

/** How long a command waits for a takeover to replace an active instance that has failed. */
const TAKEOVER_MS = 15_000;
const POLL_MS = 200;
const REQUEST_TIMEOUT_MS = 5_000;
/** Lets the passive instance identify the active one, and report a timeout itself. */
const FORWARDING_MS = 3_000;

/** A client of the running etcd-syncer whose calls, after `findActive`, reach the active instance. */
export class ActiveInstance implements RunningSyncer {
  readonly #contacted: RunningSyncer;
  readonly #logger: Logger;
  /** The URL to which the contacted instance forwards calls, if it does. */
  #to: string | undefined;

  constructor(contacted: RunningSyncer, logger: Logger) {
    this.#contacted = contacted;
    this.#logger = logger;
  }

  get url(): string {
    return this.#to ?? this.#contacted.url;
  }

  /** True if the contacted instance has responded on the data directory's admin socket. */
  get usesSocket(): boolean {
    return this.#contacted.url.startsWith('unix:');
  }

  get isForwarded(): boolean {
    return this.#to !== undefined;
  }

  /**
   * Returns the status of the instance that gets the calls from now on. If the active one cannot be
   * reached, that is still the contacted one, which will refuse them.
   */
  async findActive(): Promise<Status> {
    return await this.#find(this.#logger);
  }

  /** Like `findActive`, but logs nothing, because no command is forwarded. */
  async readActiveStatus(): Promise<Status> {
    return await this.#find(undefined);
  }

  async #find(logger: Logger | undefined): Promise<Status> {
    const deadlineMs = performance.now() + TAKEOVER_MS;
    for (; ; await sleep(POLL_MS)) {
      const own = await fetchStatus(this.#contacted);
      const mayWait = performance.now() < deadlineMs;
      if (mayWait && isElecting(own)) continue;
      this.#to = responsibleUrl(own);
      if (this.#to === undefined) return own;
      try {
        const status = await fetchStatus(this);
        if (mayWait && responsibleUrl(status) !== undefined) continue;
        logger?.info({ url: this.#to }, 'this instance is passive, and forwards the command');
        return status;
      } catch (error) {
        this.#to = undefined;
        const { code, message: reason } = toSyncerError(error);
        if (mayWait && code === 'STATUS_UNREACHABLE') continue;
        logger?.warn({ code, reason }, 'could not forward the command to the active instance');
        return own;
      }
    }
  }

  /**
   * Call this when the active instance does not respond. If another one has replaced it, and
   * `isSuccessor` accepts its status, returns that status and sends further calls there.
   */
  async findSuccessor(isSuccessor: (status: Status) => boolean): Promise<Status | undefined> {
    if (this.#to === undefined) return undefined;
    const own = await fetchStatus(this.#contacted);
    const to = responsibleUrl(own);
    if (to === this.#to) return undefined;
    const status =
      to === undefined ? own : await fetchStatus({ call: request => this.#send(to, request) });
    if (!isSuccessor(status)) return undefined;
    this.#to = to;
    this.#logger.info({ url: this.url }, 'another instance has taken over');
    return status;
  }

  async call(request: AdminRequest): Promise<unknown> {
    return await this.#send(this.#to, request);
  }

  async #send(to: string | undefined, request: AdminRequest): Promise<unknown> {
    if (to === undefined) return await this.#contacted.call(request);
    const { method = 'GET', path, body, timeoutMs = REQUEST_TIMEOUT_MS } = request;
    return await this.#contacted.call({
      ...request,
      method: 'POST',
      path: FORWARD_PATH,
      body: { to, method, path, body, timeout_ms: timeoutMs } satisfies Forwarded,
      timeoutMs: timeoutMs + FORWARDING_MS,
      asOperator: true,
    });
  }

  [Symbol.dispose](): void {
    this.#contacted[Symbol.dispose]();
  }
}

/** Returns the URL of the instance that has to carry out commands, unless it is this one. */
function responsibleUrl({ ha, switchover }: Status): string | undefined {
  // A failback stays with the instance that began it.
  const isFailingBack = switchover?.failback !== undefined && !hasOutcome(switchover.failback);
  if (ha === undefined || ha.role === 'writer' || isFailingBack) return undefined;
  return (ha.writer ?? ha.preferred)?.url;
}

/** True if the instance is about to take over by itself, even if the source is down. */
function isElecting({ mode, ha }: Status): boolean {
  if (!modeFacts({ mode }).takesOverWithoutSource || ha?.role !== 'candidate') return false;
  return ha.halted === undefined && ha.blocker?.side !== 'destination';
}
