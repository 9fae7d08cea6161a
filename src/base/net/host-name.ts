import { isIP } from 'node:net';
import { pause } from '../util/pause.ts';
import type { OnProvisional, Provisional } from './dns-lookup.ts';
import type { Answer } from './dns-message.ts';

/** How long an answer is reused. A lost member is redialed ten times a second. */
const REUSE_MS = 1_000;
/** How long the final answer has before any other addresses are used instead. */
const FALLBACK_MS = 250;
/** After this much silence, a server or domain is presumed dead rather than slow. */
const PRESUMED_DEAD_MS = 2_500;
/** The longest wait. Below the usual 5 s deadline, so that the error names DNS. */
const WAIT_MS = 4_000;
export const NO_RESPONSE = 'no name server has responded';

interface HostNameOptions {
  readonly lookUp: (onProvisional: OnProvisional) => Promise<Answer>;
  readonly probe: (addresses: readonly string[], signal: AbortSignal) => Promise<boolean>;
  readonly onChange: () => void;
  readonly onRetraction: (addresses: readonly string[]) => void;
}

/** Connections wait until a look-up is released, which can be long before its final answer. */
class Lookup {
  readonly startedMs = performance.now();
  releasedMs: number | undefined;
  /** The addresses of all provisional answers. */
  readonly offered = new Set<string>();
  /** The provisional answer that was used, and those of its addresses that were new. */
  used: { readonly all: readonly string[]; readonly added: readonly string[] } | undefined;
  readonly #waiters = new Set<() => void>();

  release(): void {
    this.releasedMs ??= performance.now();
    for (const wake of this.#waiters) wake();
  }

  /** Waits for the release, but only until the look-up is `maxAgeMs` old. */
  async wait(maxAgeMs: number): Promise<void> {
    if (this.releasedMs !== undefined) return;
    await new Promise<void>(resolve => {
      const wake = (): void => {
        clearTimeout(timer);
        this.#waiters.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, Math.max(0, this.startedMs + maxAgeMs - performance.now()));
      this.#waiters.add(wake);
    });
  }
}

/**
 * Decides which addresses the connections to one name use.
 *
 * At first, a slow name server looks like a dead one, and the next server or search domain may name
 * another host. So a provisional answer needs evidence: it equals the last good one, it passes the
 * probe, or the silence has lasted. If the final answer then differs, its addresses are retracted.
 */
export class HostName {
  /** Empty if there has never been an answer, or the name no longer exists. */
  addresses: readonly string[];
  /** Undefined if the latest answer had addresses. */
  failure: Exclude<Answer, { kind: 'found' }> | undefined;
  /** False for a name that only an earlier process has used. */
  isUsed = false;
  readonly #options: HostNameOptions;
  #lookup: Lookup | undefined;
  /** Until this process has an answer, the addresses may be of any age. */
  #hasAnswer = false;
  /** Provisional addresses that have proved wrong. Only a final answer can bring them into use. */
  #overruled: readonly string[] = [];

  constructor(options: HostNameOptions, stored: readonly string[]) {
    this.#options = options;
    this.addresses = stored;
  }

  get lookedUpMs(): number {
    return this.#lookup?.startedMs ?? 0;
  }

  refresh(): void {
    this.#currentLookup();
  }

  /** Refreshes the addresses, and waits for that as long as a connection should. */
  async update(): Promise<void> {
    const lookup = this.#currentLookup();
    if (this.addresses.length > 0) {
      // Once a look-up has failed, connections do not wait for each further one to fail too.
      if (this.failure === undefined) await lookup.wait(FALLBACK_MS);
      const mayHaveMoved = !this.#hasAnswer && lookup.offered.size > 0;
      if (!mayHaveMoved) return;
    }
    await lookup.wait(WAIT_MS);
  }

  #currentLookup(): Lookup {
    const nowMs = performance.now();
    if (this.#lookup === undefined || nowMs - (this.#lookup.releasedMs ?? nowMs) >= REUSE_MS) {
      this.#lookup = new Lookup();
      void this.#run(this.#lookup);
    }
    return this.#lookup;
  }

  async #run(lookup: Lookup): Promise<void> {
    const overdue = setTimeout(() => {
      if (lookup.releasedMs === undefined && this.failure?.kind !== 'failed')
        this.#record({ kind: 'failed', reason: NO_RESPONSE });
    }, WAIT_MS).unref();
    let replaced = new AbortController();
    const answer = await this.#options.lookUp(provisional => {
      replaced.abort();
      replaced = new AbortController();
      if (provisional === undefined || lookup.releasedMs !== undefined) return;
      for (const address of provisional.addresses) lookup.offered.add(address);
      const { signal } = replaced;
      this.#consider(lookup, provisional, signal).catch(error => {
        if (!signal.aborted) throw error;
      });
    });
    clearTimeout(overdue);
    replaced.abort();
    this.#conclude(lookup, answer);
  }

  /** Releases the look-up once there is evidence for the provisional or the last good addresses. */
  async #consider(lookup: Lookup, provisional: Provisional, signal: AbortSignal): Promise<void> {
    const { addresses, silentSinceMs } = provisional;
    const { probe } = this.#options;
    if (!isSameSet(addresses, this.addresses)) {
      await pause(lookup.startedMs + FALLBACK_MS - performance.now(), signal);
      if (await probe(this.addresses, signal)) return lookup.release();
      if (!(await probe(addresses, signal)))
        await pause(silentSinceMs + PRESUMED_DEAD_MS - performance.now(), signal);
      if (signal.aborted || addresses.some(each => this.#overruled.includes(each))) return;
    }
    lookup.used = { all: addresses, added: without(addresses, this.addresses) };
    this.#record({ kind: 'found', addresses });
    lookup.release();
  }

  #conclude(lookup: Lookup, answer: Answer): void {
    const final = answer.kind === 'found' ? answer.addresses : [];
    const { offered, used } = lookup;
    // A later look-up has newer data than the provisional answer that this one merely confirms.
    if (lookup !== this.#lookup && used !== undefined && isSameSet(used.all, final)) return;
    const retracted = without(used?.added ?? [], final);
    this.#overruled = without([...offered], final);
    this.addresses = without(this.addresses, retracted);
    this.#record(answer);
    lookup.release();
    if (retracted.length > 0) this.#options.onRetraction(retracted);
  }

  #record(answer: Answer): void {
    this.#hasAnswer = true;
    this.failure = answer.kind === 'found' ? undefined : answer;
    if (answer.kind === 'found')
      this.addresses = [...new Set(answer.addresses)].sort((a, b) => isIP(a) - isIP(b));
    // The old addresses of a deleted name may belong to another host by now.
    if (answer.kind === 'absent') this.addresses = [];
    this.#options.onChange();
  }
}

function without(addresses: readonly string[], others: readonly string[]): readonly string[] {
  return addresses.filter(address => !others.includes(address));
}

function isSameSet(a: readonly string[], b: readonly string[]): boolean {
  return without(a, b).length + without(b, a).length === 0;
}
