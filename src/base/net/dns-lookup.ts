import { randomInt } from 'node:crypto';
import { errorText, systemCode } from '../errors/errors.ts';
import { withTimeout } from '../util/pause.ts';
import type { Endpoint, exchange } from './dns-exchange.ts';
import { type Answer, decodeResponse, encodeQuery, isTruncated } from './dns-message.ts';
import { type Query, search } from './dns-search.ts';
import type { ResolvConf } from './system-files.ts';

const DNS_PORT = 53;
/** How long a query has before the remaining servers and search domains are asked too. */
const HEAD_START_MS = 100;
/** Some networks drop AAAA queries. The value is the resolution delay of RFC 8305. */
const AAAA_WAIT_MS = 50;
const NO_RESPONSE: Answer = { kind: 'failed', reason: 'does not respond' };

/** What a look-up will find unless a preferred server or search domain still responds. */
export interface Provisional {
  readonly addresses: readonly string[];
  /** Since when all of those have been silent, which may be before this look-up. */
  readonly silentSinceMs: number;
}

/** Each call replaces the previous one. Undefined withdraws it. */
export type OnProvisional = (provisional: Provisional | undefined) => void;

interface DnsLookupOptions {
  readonly host: string;
  readonly conf: ResolvConf;
  readonly exchange: typeof exchange;
  /** Since when each route that was passed over has been silent. All look-ups share it. */
  readonly silentRoutes: Map<string, number>;
  readonly onProvisional: OnProvisional;
  /** Fails the queries in flight. The caller must abort it once it has the answer. */
  readonly signal: AbortSignal;
}

interface SentQuery {
  /** The server, search domain and type. Queries that share them tend to fail together. */
  readonly route: string;
  readonly sentMs: number;
  answer?: Answer;
}

/**
 * One look-up at the name servers. After each response, it repeats `search` over the responses so
 * far, which sends the queries that are needed next. Once a query is overdue, a second search
 * assumes that all queries in flight will fail, and so finds the provisional answer.
 */
export class DnsLookup {
  readonly #options: DnsLookupOptions;
  readonly #queries = new Map<string, SentQuery>();
  #isOverdue = false;
  #wake: () => void = () => undefined;

  constructor(options: DnsLookupOptions) {
    this.#options = options;
  }

  async run(): Promise<Answer> {
    const { host, conf, onProvisional } = this.#options;
    for (;;) {
      const answer = search(host, conf, query => this.#sendOnce(query).answer);
      if (answer !== undefined) {
        this.#forgetBriefSilence();
        return answer;
      }
      if (this.#isOverdue) onProvisional(this.#searchAhead());
      await this.#nextEvent();
    }
  }

  #searchAhead(): Provisional | undefined {
    const { host, conf, silentRoutes } = this.#options;
    const passedOver: SentQuery[] = [];
    const answer = search(host, { ...conf, attempts: 1 }, query => {
      const sent = this.#sendOnce(query);
      if (sent.answer === undefined || sent.answer === NO_RESPONSE) passedOver.push(sent);
      return sent.answer ?? NO_RESPONSE;
    });
    if (answer?.kind !== 'found') return undefined;
    // If nothing is silent, the look-up is retrying a server that has just responded with an error.
    let silentSinceMs = passedOver.length > 0 ? 0 : performance.now();
    for (const { route, sentMs } of passedOver) {
      const sinceMs = silentRoutes.get(route) ?? sentMs;
      silentRoutes.set(route, sinceMs);
      silentSinceMs = Math.max(silentSinceMs, sinceMs);
    }
    return { addresses: answer.addresses, silentSinceMs };
  }

  /** The queries in flight are about to be cancelled, so they show nothing about their routes. */
  #forgetBriefSilence(): void {
    const { silentRoutes } = this.#options;
    for (const { route, sentMs, answer } of this.#queries.values())
      if (answer === undefined && silentRoutes.get(route) === sentMs) silentRoutes.delete(route);
  }

  /** Waits for an answer to any query, or for the end of the head start. */
  async #nextEvent(): Promise<void> {
    const onOverdue = (): void => {
      this.#isOverdue = true;
      this.#wake();
    };
    const headStart = this.#isOverdue ? undefined : setTimeout(onOverdue, HEAD_START_MS);
    await new Promise<void>(resolve => {
      this.#wake = resolve;
    });
    clearTimeout(headStart);
  }

  #sendOnce(query: Query): SentQuery {
    const earlier = this.#queries.get(keyOf(query));
    if (earlier !== undefined) return earlier;
    const { host, silentRoutes } = this.#options;
    const route = [query.server, query.name.slice(host.length), query.type].join();
    const sent = { route, sentMs: performance.now() };
    this.#queries.set(keyOf(query), sent);
    this.#isOverdue ||= silentRoutes.has(route);
    void this.#ask(query).then(answer => {
      if (answer !== NO_RESPONSE) silentRoutes.delete(route);
      this.#settle(query, answer);
      if (query.type === 'A' && answer.kind === 'found') this.#limitWaitForAaaa(query);
    });
    return sent;
  }

  #limitWaitForAaaa(query: Query): void {
    withTimeout(this.#options.signal, AAAA_WAIT_MS).addEventListener('abort', () =>
      this.#settle({ ...query, type: 'AAAA' }, { kind: 'found', addresses: [] }),
    );
  }

  #settle(query: Query, answer: Answer): void {
    const sent = this.#queries.get(keyOf(query));
    if (sent !== undefined) sent.answer ??= answer;
    this.#wake();
  }

  async #ask({ name, type, server }: Query): Promise<Answer> {
    const { conf, exchange, signal } = this.#options;
    if (signal.aborted) return NO_RESPONSE;
    const deadline = withTimeout(signal, conf.timeoutMs);
    const query = encodeQuery(randomInt(2 ** 16), name, type);
    const over = (protocol: Endpoint['protocol']): Promise<Buffer> =>
      exchange({ protocol, address: server, port: DNS_PORT }, query, deadline);
    try {
      const datagram = conf.usesTcp ? undefined : await over('udp');
      const isComplete = datagram !== undefined && !isTruncated(datagram);
      return decodeResponse(isComplete ? datagram : await over('tcp'), type);
    } catch (error) {
      if (deadline.aborted) return NO_RESPONSE;
      return { kind: 'failed', reason: `is unreachable: ${systemCode(error) ?? errorText(error)}` };
    }
  }
}

function keyOf({ name, type, server, attempt }: Query): string {
  return [name, type, server, attempt].join();
}
