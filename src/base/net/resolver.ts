import { isIP } from 'node:net';
import type { Answer, NameService } from './name-service.ts';

/** How long an answer is reused. A lost member is redialed ten times a second. */
const REUSE_MS = 1_000;
/** How long a look-up may take before the last good addresses are used instead. */
const FALLBACK_MS = 250;
/** The wait without such addresses. Below the usual 5 s deadline, so that the error names DNS. */
const WAIT_MS = 4_000;
/** Names also come from member lists, which are input. */
const MAX_NAMES = 256;
/** A name without addresses is forgotten once no connection has asked for it for this long. */
const UNUSED_MS = 30_000;
const NO_RESPONSE = 'no name server has responded';

/** The last good addresses of each name. */
export type KnownAddresses = Readonly<Record<string, readonly string[]>>;

/** A name whose latest look-up failed. */
export interface NameProblem {
  readonly name: string;
  readonly reason: string;
  /** The last good addresses, which are used instead. Empty if the name cannot be used. */
  readonly addresses: readonly string[];
}

interface Lookup {
  readonly startedMs: number;
  readonly done: Promise<void>;
  endedMs?: number;
}

interface Name {
  /** Empty if there has never been an answer, or the name no longer exists. */
  addresses: readonly string[];
  /** Undefined if the latest answer had addresses. */
  failure?: Exclude<Answer, { kind: 'found' }> | undefined;
  lookup?: Lookup;
  /** False for a name that only an earlier process has used. */
  isUsed: boolean;
}

/**
 * Turns host names into addresses without depending on a name server that may be lost (invariant
 * 22). Each new connection asks again, so a name that has moved is followed. If no answer comes at
 * once, it gets the last good addresses while the look-up continues (as in RFC 8767).
 */
export class Resolver {
  readonly #service: Pick<NameService, 'find'>;
  /** Least recently used first. */
  readonly #names = new Map<string, Name>();
  readonly #listeners = new Set<() => void>();
  #cancellation = new AbortController();
  #load: (() => Promise<KnownAddresses | undefined>) | undefined;
  #loaded: Promise<void> | undefined;

  constructor(service: Pick<NameService, 'find'>) {
    this.#service = service;
  }

  get known(): KnownAddresses {
    const found = [...this.#names].filter(([, { addresses }]) => addresses.length > 0);
    return Object.fromEntries(found.map(([name, { addresses }]) => [name, addresses]));
  }

  get problems(): readonly NameProblem[] {
    return [...this.#names].flatMap(([name, { isUsed, failure, addresses }]) =>
      isUsed && failure !== undefined ? [{ name, reason: failure.reason, addresses }] : [],
    );
  }

  /**
   * Sets where the addresses of an earlier process come from. `load` is called before the next
   * look-up, and must not reject.
   */
  restoreFrom(load: () => Promise<KnownAddresses | undefined>): void {
    this.#load = load;
    this.#loaded = undefined;
  }

  /** Calls `listener` whenever `known` or `problems` may have changed. */
  onChange(listener: () => void): Disposable {
    this.#listeners.add(listener);
    return { [Symbol.dispose]: () => this.#listeners.delete(listener) };
  }

  /**
   * Returns at least one address, those of IPv4 first. Rejects with the code ENOTFOUND if the name
   * does not exist, and with EAI_AGAIN if that is unknown.
   *
   * @param host a name or an address, which may be in brackets
   */
  async resolve(host: string): Promise<readonly string[]> {
    const bare = withoutBrackets(host);
    if (isIP(bare) !== 0) return [bare];
    await this.#restore();
    const name = this.#use(bare);
    const { startedMs, endedMs, done } = this.#lookUp(bare, name);
    const hasFallback = name.addresses.length > 0;
    // Once a look-up has failed, connections do not wait for each further one to fail too.
    if (endedMs === undefined && !(hasFallback && name.failure !== undefined)) {
      const waitMs = startedMs + (hasFallback ? FALLBACK_MS : WAIT_MS) - performance.now();
      await waitAtMost(done, waitMs);
    }
    if (name.addresses.length > 0) return name.addresses;
    const { kind, reason = NO_RESPONSE } = name.failure ?? {};
    const error = new Error(`the DNS look-up of ${bare} failed: ${reason}`);
    throw Object.assign(error, { code: kind === 'absent' ? 'ENOTFOUND' : 'EAI_AGAIN' });
  }

  /**
   * Starts a look-up of these hosts and of every name that has addresses. A connection may last for
   * months, and a promotion may need a name that replication never dials.
   */
  async refresh(hosts: readonly string[]): Promise<void> {
    await this.#restore();
    const wanted = hosts.map(withoutBrackets).filter(host => isIP(host) === 0);
    for (const host of wanted) this.#use(host);
    for (const [host, name] of this.#names) {
      const isDialed = performance.now() - (name.lookup?.startedMs ?? 0) < UNUSED_MS;
      if (name.addresses.length > 0 || wanted.includes(host)) this.#lookUp(host, name);
      else if (!isDialed) this.#names.delete(host);
    }
  }

  /** Ends the look-ups in flight, which would keep the process alive. */
  cancel(): void {
    this.#cancellation.abort();
    this.#cancellation = new AbortController();
  }

  #restore(): Promise<void> | undefined {
    this.#loaded ??= this.#load?.().then(known => {
      for (const [host, addresses] of Object.entries(known ?? {}).slice(-MAX_NAMES))
        if (!this.#names.has(host)) this.#names.set(host, { addresses, isUsed: false });
    });
    return this.#loaded;
  }

  #use(host: string): Name {
    const name = this.#names.get(host) ?? { addresses: [], isUsed: true };
    name.isUsed = true;
    this.#names.delete(host);
    this.#names.set(host, name);
    const [oldest = ''] = this.#names.keys();
    if (this.#names.size > MAX_NAMES) this.#names.delete(oldest);
    return name;
  }

  /** Returns the name's look-up that is in flight or has just ended, or else starts one. */
  #lookUp(host: string, name: Name): Lookup {
    const nowMs = performance.now();
    if (name.lookup !== undefined && nowMs - (name.lookup.endedMs ?? nowMs) < REUSE_MS)
      return name.lookup;
    const finding = this.#service.find(host, this.#cancellation.signal);
    const overdue = setTimeout(() => {
      if (name.failure?.kind !== 'failed')
        this.#record(name, { kind: 'failed', reason: NO_RESPONSE });
    }, WAIT_MS).unref();
    const lookup: Lookup = {
      startedMs: nowMs,
      done: finding.then(answer => {
        clearTimeout(overdue);
        lookup.endedMs = performance.now();
        this.#record(name, answer);
      }),
    };
    name.lookup = lookup;
    return lookup;
  }

  #record(name: Name, answer: Answer): void {
    name.failure = answer.kind === 'found' ? undefined : answer;
    if (answer.kind === 'found')
      name.addresses = [...new Set(answer.addresses)].sort((a, b) => isIP(a) - isIP(b));
    // The old addresses of a deleted name may belong to another host by now.
    if (answer.kind === 'absent') name.addresses = [];
    for (const listener of this.#listeners) listener();
  }
}

async function waitAtMost(work: Promise<void>, timeoutMs: number): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise(resolve => {
    timer = setTimeout(resolve, Math.max(0, timeoutMs));
  });
  await Promise.race([work, timeout]);
  clearTimeout(timer);
}

function withoutBrackets(host: string): string {
  return host.replace(/^\[|\]$/g, '');
}
