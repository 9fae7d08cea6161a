import { isIP } from 'node:net';
import { HostName, NO_RESPONSE } from './host-name.ts';
import type { NameService } from './name-service.ts';

/** Names also come from member lists, which are input. */
const MAX_NAMES = 256;
/** A name without addresses is forgotten once no connection has asked for it for this long. */
const UNUSED_MS = 30_000;

/** The last good addresses of each name. */
export type KnownAddresses = Readonly<Record<string, readonly string[]>>;

/** A name whose latest look-up failed. */
export interface NameProblem {
  readonly name: string;
  readonly reason: string;
  /** The last good addresses, which are used instead. Empty if the name cannot be used. */
  readonly addresses: readonly string[];
}

/**
 * Turns host names into addresses without depending on a name server that may be lost (invariant
 * 22). Each new connection asks again, so a name that has moved is followed. If no answer comes at
 * once, it gets the last good addresses while the look-up continues (as in RFC 8767).
 */
export class Resolver {
  readonly #service: Pick<NameService, 'find'>;
  /** Least recently used first. */
  readonly #names = new Map<string, HostName>();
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
    await name.update();
    if (name.addresses.length > 0) return name.addresses;
    const { kind = 'failed', reason = NO_RESPONSE } = name.failure ?? {};
    const error = new Error(`the DNS look-up of ${bare} failed: ${reason}`);
    throw Object.assign(error, { code: kind === 'failed' ? 'EAI_AGAIN' : 'ENOTFOUND' });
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
      const isDialed = performance.now() - name.lookedUpMs < UNUSED_MS;
      if (name.addresses.length > 0 || wanted.includes(host)) name.refresh();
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
        if (!this.#names.has(host)) this.#names.set(host, this.#create(host, addresses));
    });
    return this.#loaded;
  }

  #use(host: string): HostName {
    const name = this.#names.get(host) ?? this.#create(host, []);
    name.isUsed = true;
    this.#names.delete(host);
    this.#names.set(host, name);
    const [oldest = ''] = this.#names.keys();
    if (this.#names.size > MAX_NAMES) this.#names.delete(oldest);
    return name;
  }

  #create(host: string, stored: readonly string[]): HostName {
    const lookUp = () => this.#service.find(host, this.#cancellation.signal);
    return new HostName(stored, lookUp, () => {
      for (const listener of this.#listeners) listener();
    });
  }
}

function withoutBrackets(host: string): string {
  return host.replace(/^\[|\]$/g, '');
}
