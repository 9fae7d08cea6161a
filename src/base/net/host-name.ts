import { isIP } from 'node:net';
import type { Answer, Failure } from './dns-search.ts';

/** How long an answer is reused. A lost member is redialed ten times a second. */
const REUSE_MS = 1_000;
/** How long a look-up has before the last good addresses are used instead. */
const FALLBACK_MS = 250;
/** The longest wait. Below the usual 5 s deadline, so that the error names DNS. */
const WAIT_MS = 4_000;
export const NO_RESPONSE = 'no name server has responded';

/** Each promise resolves with the answer, or else once the look-up has reached that age. */
interface Lookup {
  readonly startedMs: number;
  readonly fallback: PromiseWithResolvers<void>;
  readonly overdue: PromiseWithResolvers<void>;
  endedMs?: number;
}

/** Keeps the addresses of one name, and runs one look-up of it at a time. */
export class HostName {
  /** Empty if there has never been an answer, or the name no longer exists. */
  addresses: readonly string[];
  /** Undefined if the latest answer had addresses. */
  failure: Failure | undefined;
  /** False for a name that only an earlier process has used. */
  isUsed = false;
  readonly #lookUp: () => Promise<Answer>;
  readonly #onChange: () => void;
  #lookup: Lookup | undefined;

  /** @param lookUp must not reject */
  constructor(stored: readonly string[], lookUp: () => Promise<Answer>, onChange: () => void) {
    this.addresses = stored;
    this.#lookUp = lookUp;
    this.#onChange = onChange;
  }

  get lookedUpMs(): number {
    return this.#lookup?.startedMs ?? 0;
  }

  refresh(): void {
    this.#currentLookup();
  }

  /** Refreshes the addresses, and waits for that as long as a connection should. */
  async update(): Promise<void> {
    const { fallback, overdue } = this.#currentLookup();
    // Once a look-up has failed, connections do not wait for each further one to fail too.
    if (this.failure === undefined) await fallback.promise;
    if (this.addresses.length === 0) await overdue.promise;
  }

  #currentLookup(): Lookup {
    const nowMs = performance.now();
    if (this.#lookup === undefined || nowMs - (this.#lookup.endedMs ?? nowMs) >= REUSE_MS) {
      this.#lookup = {
        startedMs: nowMs,
        fallback: Promise.withResolvers(),
        overdue: Promise.withResolvers(),
      };
      void this.#run(this.#lookup);
    }
    return this.#lookup;
  }

  async #run(lookup: Lookup): Promise<void> {
    const { fallback, overdue } = lookup;
    const onOverdue = (): void => {
      if (this.failure?.kind !== 'failed') this.#record({ kind: 'failed', reason: NO_RESPONSE });
      overdue.resolve();
    };
    const timers = [
      setTimeout(() => fallback.resolve(), FALLBACK_MS),
      setTimeout(onOverdue, WAIT_MS),
    ];
    const answer = await this.#lookUp();
    for (const timer of timers) clearTimeout(timer);
    lookup.endedMs = performance.now();
    fallback.resolve();
    overdue.resolve();
    this.#record(answer);
  }

  #record(answer: Answer): void {
    this.failure = answer.kind === 'found' ? undefined : answer;
    if (answer.kind === 'found')
      this.addresses = [...new Set(answer.addresses)].sort((a, b) => isIP(a) - isIP(b));
    // The old addresses of a deleted name may belong to another host by now.
    if (answer.kind === 'absent') this.addresses = [];
    this.#onChange();
  }
}
