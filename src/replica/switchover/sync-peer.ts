import { Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import * as z from 'zod';
import { errorText } from '../../base/errors/errors.ts';
import { SerialQueue } from '../../base/util/serial-queue.ts';
import { HEX_ID } from '../../base/util/stored-json.ts';
import type { Context } from '../../config/context.ts';
import { openRemote, type RunningSyncer } from '../../server/admin-client.ts';
import { INSTANCE_INFO, URL_TEXT } from '../member-lists/instance-info.ts';
import { RECORD_TEXT } from '../records/switchover-record.ts';

export const SYNC_PATH = '/ha/switchover';
/** An instance that has not been heard from for this long counts as lost. */
export const SILENT_MS = 1_000;

const CLUSTER = z
  .object({ id: HEX_ID, peerUrls: z.array(z.string().max(512)).max(256) })
  .optional();

/** The body of both the request and the response at SYNC_PATH. */
export const SYNC_MESSAGE = z.object({
  format: z.literal(1),
  /** The sender's instance URL. */
  url: URL_TEXT,
  /** The sender's clusters, in their configured roles. */
  clusters: z.object({ source: CLUSTER, standby: CLUSTER }),
  /** Absent during a failback, which only the instance that began it can finish. */
  record: RECORD_TEXT.optional(),
  /** True while the sender carries out a switchover or failback. */
  isRunning: z.boolean(),
  /** True if the sender replicates, or follows the instance that does. */
  isReady: z.boolean(),
  /** True if the standby of the sender's direction is promoted. */
  isPromoted: z.boolean(),
  /** The URLs that the sender offers for the virtual members of the next switchover. */
  virtualUrls: z.array(URL_TEXT).max(64),
  /** The peer URLs of the sender's learner. */
  learnerUrls: INSTANCE_INFO.shape.learnerUrls,
  /** In requests during a claim or promotion: the leader's record for the new direction. */
  leaderRecord: z.string().optional(),
});
export type SyncMessage = z.output<typeof SYNC_MESSAGE>;
export type OutgoingMessage = z.input<typeof SYNC_MESSAGE>;

/** Another instance, as a client of its SYNC_PATH. */
export class SyncPeer {
  readonly url: string;
  readonly #context: Context;
  readonly #admit: (message: SyncMessage) => void;
  readonly #agent: HttpAgent;
  readonly #queue = new SerialQueue();
  #client: RunningSyncer | undefined;
  #last: { readonly message: SyncMessage; readonly atMs: number } | undefined;
  #pending = 0;
  #askedMs = Number.NEGATIVE_INFINITY;
  #failure: string | undefined;

  /** @param admit throws if a response must not be used */
  constructor(context: Context, url: string, admit: (message: SyncMessage) => void) {
    this.#admit = admit;
    this.#context = context;
    this.url = url;
    this.#agent = new (url.startsWith('https:') ? HttpsAgent : HttpAgent)({ keepAlive: true });
  }

  /** Its latest message; undefined if it is lost. */
  get message(): SyncMessage | undefined {
    const last = this.#last;
    return last !== undefined && performance.now() - last.atMs < SILENT_MS
      ? last.message
      : undefined;
  }

  get isBusy(): boolean {
    return this.#pending > 0;
  }

  /** When the last request that has ended, with or without a response, was made. */
  get askedMs(): number {
    return this.#askedMs;
  }

  /** Why the last request failed; undefined if it did not. */
  get failure(): string | undefined {
    return this.#failure;
  }

  heard(message: SyncMessage): void {
    this.#last = { message, atMs: performance.now() };
  }

  /**
   * Returns the response, or undefined after a failure. Requests are sent one at a time, and each
   * is built when its turn comes, so a later one never has older contents.
   */
  async exchange(build: () => Promise<OutgoingMessage>): Promise<SyncMessage | undefined> {
    const askedMs = performance.now();
    this.#pending += 1;
    try {
      const response = await this.#queue.run(async () => await this.#call(await build()));
      this.#admit(response);
      this.#failure = undefined;
      this.heard(response);
      return response;
    } catch (error) {
      const reason = errorText(error);
      if (this.#failure === undefined)
        this.#context.logger.warn(
          { url: this.url, reason },
          'could not exchange the switchover record with another instance',
        );
      this.#failure = reason;
      return undefined;
    } finally {
      this.#pending -= 1;
      this.#askedMs = askedMs;
    }
  }

  async close(): Promise<void> {
    await this.#queue.idle();
    this.#agent.destroy();
    this.#client?.[Symbol.dispose]();
  }

  async #call(body: OutgoingMessage): Promise<SyncMessage> {
    const { config, logger } = this.#context;
    this.#client ??= await openRemote(config, logger, this.url);
    const response = await this.#client.call({
      method: 'POST',
      path: SYNC_PATH,
      body,
      asOperator: true,
      timeoutMs: SILENT_MS,
      agent: this.#agent,
    });
    const message = SYNC_MESSAGE.safeParse(response).data;
    if (message !== undefined) return message;
    throw new Error('the response is invalid, or in the format of another release');
  }
}
