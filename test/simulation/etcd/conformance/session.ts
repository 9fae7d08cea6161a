import { status } from '@grpc/grpc-js';
import { codecOf, type Fields } from '../../../oracle/client.ts';
import type { Call, Subject } from './subject.ts';

const POLL_MS = 10;
const MAX_POLLS = 1_000;

export interface Exchange {
  readonly method: string;
  readonly request: unknown;
  readonly response: unknown;
}

/**
 * Sends requests to a subject, and records what must be the same on another. It uses the .proto
 * files of the etcd3 package, so it checks the model's codecs too.
 */
export class Session {
  readonly subject: Subject;
  readonly transcript: Exchange[] = [];
  /** The highest revision in the last response that had one. */
  revision = 1;
  /** Sent with each request. */
  token: string | undefined;
  readonly #ids: string[] = ['0'];

  constructor(subject: Subject) {
    this.subject = subject;
  }

  /**
   * Returns the first response, or `{ code, details }`.
   *
   * @param comparable removes what may differ from a response
   */
  async call(
    method: string,
    request: Fields,
    comparable = (response: Fields): unknown => response,
  ): Promise<Fields> {
    const { path, encode, decode } = codecOf(method);
    const response = await new Promise<Fields>(resolve => {
      const onMessage = (message: Buffer): void => resolve(decode(message));
      const onEnd = (error: { code: number; details: string } | null): void => {
        if (error !== null) resolve({ code: error.code, details: error.details });
      };
      this.subject.open(path, { onMessage, onEnd }, this.token).send(encode(request));
    });
    this.revision = revisionOf(response) || this.revision;
    this.record(method, request, 'code' in response ? response : comparable(response));
    return response;
  }

  /** Keeps the token for the following requests. After a refusal, they have none. */
  async logIn(name: string, password: string): Promise<void> {
    this.token = undefined;
    const response = await this.call('Auth/Authenticate', { name, password }, each => each.header);
    this.token = response.token as string | undefined;
  }

  record(method: string, request: unknown, response: unknown): void {
    this.transcript.push({
      method,
      request: this.#plain(request),
      response: this.#plain(response),
    });
  }

  async until(isDone: () => boolean, poll?: () => void): Promise<void> {
    for (let polls = 0; !isDone(); polls += 1) {
      if (polls === MAX_POLLS) throw new Error('a response is missing');
      poll?.();
      await this.subject.sleep(POLL_MS);
    }
  }

  /** Makes bytes readable, and numbers cluster and member IDs in the order of their appearance. */
  #plain(value: unknown, name = ''): unknown {
    if (Buffer.isBuffer(value)) return value.toString('latin1');
    if (Array.isArray(value)) return value.map(item => this.#plain(item));
    if (typeof value === 'object' && value !== null)
      return Object.fromEntries(
        Object.entries(value).map(([field, item]) => [field, this.#plain(item, field)]),
      );
    if (name !== 'cluster_id' && name !== 'member_id') return value;
    if (!this.#ids.includes(String(value))) this.#ids.push(String(value));
    return this.#ids.indexOf(String(value));
  }
}

/** One watch on a stream of its own. How events are batched depends on timing, and is not recorded. */
export class Watch {
  readonly #session: Session;
  readonly #request: Fields;
  readonly #call: Call;
  readonly #received: Fields[] = [];
  #isCreated = false;
  #isCancelled = false;
  #progress = 0;

  constructor(session: Session, request: Fields) {
    const { path, encode, decode } = codecOf('Watch/Watch');
    this.#session = session;
    this.#request = request;
    const onMessage = (message: Buffer): void => this.#receive(decode(message));
    this.#call = session.subject.open(path, { onMessage, onEnd: () => undefined }, session.token);
    this.#call.write(encode({ create_request: request }));
  }

  /** Waits for the events up to the current revision, and records them. */
  async catchUp(): Promise<void> {
    const session = this.#session;
    await session.until(() => this.#isCreated);
    const isInFuture = Number(this.#request.start_revision) > session.revision;
    await session.until(
      () => isInFuture || this.#isCancelled || this.#progress === session.revision,
      () => this.#write({ progress_request: {} }),
    );
    session.record('Watch/Watch', this.#request, this.#received.splice(0));
  }

  /** Records whether the watch is accepted, and ends it. */
  async created(): Promise<void> {
    await this.#session.until(() => this.#isCreated);
    this.#session.record('Watch/Watch', this.#request, this.#received[0]);
    this.#call.cancel(status.CANCELLED, 'the watch has ended');
  }

  async cancel(): Promise<void> {
    await this.catchUp();
    this.#write({ cancel_request: { watch_id: '0' } });
    await this.#session.until(() => this.#isCancelled);
    this.#session.record('Watch/Watch', 'cancel', this.#received);
    this.#call.cancel(status.CANCELLED, 'the watch has ended');
  }

  #write(request: Fields): void {
    this.#call.write(codecOf('Watch/Watch').encode(request));
  }

  #receive(response: Fields): void {
    const events = response.events as Fields[];
    if (this.#isCancelled) return;
    if (response.created || response.canceled) this.#received.push(response);
    else if (events.length > 0) this.#received.push(...events);
    else this.#progress = revisionOf(response);
    this.#isCreated = true;
    this.#isCancelled = response.canceled === true;
  }
}

function revisionOf({ header }: Fields): number {
  return Number((header as Fields | null | undefined)?.revision ?? 0);
}
