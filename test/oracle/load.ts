import { Callers } from './callers.ts';
import { type Fields, MemberClient, refusalOf } from './client.ts';
import { Dice } from './dice.ts';
import { type Operation, resolve } from './operations.ts';
import { Tally } from './tally.ts';

/** Server errors for an unknown token, and for a token from an older auth revision. */
const TOKEN_REFUSED = /invalid auth token/;
const TOKEN_OLD = /revision of auth store is old/;
/** Errors that leave it unknown whether the request was applied. */
const UNKNOWN_OUTCOME = /timed out|deadline|unavailable|stopped|leader changed|connection/i;

/** How many put revisions are remembered. */
const REMEMBERED_PUTS = 200;

/** A supply of requests. */
export interface Requests {
  next(): Operation;
}

/** Concurrent clients that send generated requests, each to a random member. */
export class OracleLoad {
  /** Counts by kind of request: `ok`, or the server's error message. */
  readonly answers = new Tally();
  /** The requests since the last comparison, in the order of their responses. */
  readonly recent: (() => string)[] = [];
  /** Requests with an unknown outcome. */
  unanswered = 0;
  /** All requests sent, with symbolic revisions resolved. */
  readonly sent: Operation[] = [];
  readonly #generator: Requests;
  readonly #workers: number;
  readonly #members: readonly MemberClient[];
  readonly #callers = new Callers();
  readonly #dice: Dice;
  readonly #written = new Map<string, number>();
  readonly #puts: number[] = [];
  #revision = 1;
  #compacted = -1;

  constructor(generator: Requests, urls: readonly string[], seed: number, workers: number) {
    this.#generator = generator;
    this.#workers = workers;
    this.#members = urls.map(url => new MemberClient(url));
    this.#dice = new Dice(seed + 1);
  }

  /** Sends this many requests and waits for the responses. */
  async run(operations: number, workers = this.#workers): Promise<void> {
    let left = operations;
    const work = async (): Promise<void> => {
      while (left > 0) {
        left -= 1;
        await this.#send(this.#generator.next());
      }
    };
    await Promise.all(Array.from({ length: workers }, work));
  }

  /** Sends one request as root to a specific member, outside the load. */
  async callAsRoot(member: number, kind: string, method: string, request: Fields): Promise<Fields> {
    const answer = await this.#asRoot(member, (client, token) =>
      client.call(method, request, token),
    );
    this.answers.add(kind, 'ok');
    return answer;
  }

  async snapshot(member: number): Promise<Buffer> {
    return await this.#asRoot(member, (client, token) => client.snapshot(token));
  }

  close(): void {
    for (const member of this.#members) member.close();
  }

  async #asRoot<T>(
    member: number,
    act: (client: MemberClient, token: string | undefined) => Promise<T>,
  ): Promise<T> {
    const client = this.#members[member];
    if (client === undefined) throw new Error(`there is no member ${member}`);
    for (let attempt = 0; ; attempt += 1) {
      try {
        return await act(client, await this.#callers.token('root', client));
      } catch (error) {
        if (attempt === 3) throw error;
        this.#callers.forget('root');
      }
    }
  }

  async #send(operation: Operation): Promise<void> {
    const { kind, method, caller, isLogged } = operation;
    const client = this.#dice.pick(this.#members);
    const known = {
      revision: this.#revision,
      compacted: this.#compacted,
      written: this.#written,
      puts: this.#puts,
    };
    const request = resolve(operation.request, known) as Fields;
    this.sent.push({ ...operation, request });
    const counted = isLogged ? kind : `${kind} (not in the log)`;
    try {
      const token = await this.#callers.token(caller, client);
      const answer =
        kind === 'lease-keepalive'
          ? await client.firstOf(method, request, token)
          : await client.call(method, request, token);
      this.answers.add(counted, 'ok');
      this.recent.push(() => `${counted} by ${caller}: ok ${describe(request)}`);
      this.#learn(operation, request, answer);
    } catch (error) {
      const reason = refusalOf(error);
      this.answers.add(counted, reason);
      this.recent.push(() => `${counted} by ${caller}: ${reason} ${describe(request)}`);
      if (UNKNOWN_OUTCOME.test(reason)) this.unanswered += 1;
      if (caller === undefined) return;
      if (TOKEN_REFUSED.test(reason) || (TOKEN_OLD.test(reason) && this.#dice.chance(0.4)))
        this.#callers.forget(caller);
    }
  }

  #learn({ kind }: Operation, request: Fields, { header }: Fields): void {
    const revision = Number((header as Fields | null)?.revision ?? 0);
    this.#revision = Math.max(this.#revision, revision);
    if (kind === 'put') {
      this.#written.set((request.key as Buffer).toString('latin1'), revision);
      this.#puts.push(revision);
      if (this.#puts.length > REMEMBERED_PUTS) this.#puts.shift();
    }
    if (kind === 'compaction') this.#compacted = Number(request.revision);
  }
}

/** Formats a request for display, with one character per byte. */
function describe(request: Fields): string {
  return JSON.stringify(request, (_, value: unknown) => {
    const { type, data } = (value ?? {}) as { type?: unknown; data?: unknown };
    return type === 'Buffer' ? Buffer.from(data as number[]).toString('latin1') : value;
  });
}
