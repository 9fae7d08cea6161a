import { isIP } from 'node:net';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { resolver } from '../../base/net/lookup.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { startRepeating } from '../../base/util/pause.ts';
import { addressOf } from '../settings.ts';
import type { MemberReader } from './member-reader.ts';

/** Bounds what a name server can make the gateway dial. */
const MAX_ADDRESSES = 16;
const TICK_MS = 500;
/** How often a name is looked up while it leads to a member of its cluster. */
const LOOKUP_MS = 5_000;

export interface UrlReaderOptions {
  readonly url: string;
  /** The addresses at which an earlier process found members. */
  readonly known: readonly string[];
  readonly readerOf: (address: string) => MemberReader;
  /** True if clients could be sent to this member. */
  readonly isUsable: (member: MemberReader) => boolean;
}

/**
 * Keeps one reader for each address of a URL's host. Clients are sent to addresses and never to names,
 * since a name may lead to a server that has not been identified.
 */
export class UrlReader implements AsyncDisposable {
  readonly url: string;
  members: readonly MemberReader[];
  /** Why the name has no addresses. */
  error: SyncerError | undefined;
  readonly #options: UrlReaderOptions;
  readonly #lookingUp: AsyncDisposable | undefined;
  #dueMs = 0;

  constructor(options: UrlReaderOptions) {
    const { url, readerOf } = options;
    const { host } = addressOf(url);
    this.url = url;
    this.#options = options;
    const isName = isIP(host) === 0;
    this.members = (isName ? options.known : [host]).map(readerOf);
    if (isName) this.#lookingUp = startRepeating(signal => this.#lookUp(host, signal), TICK_MS);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#lookingUp?.[Symbol.asyncDispose]();
    await stop(this.members);
  }

  /** A name that has been pointed elsewhere keeps its old members, until it leads to a usable one. */
  async #lookUp(host: string, signal: AbortSignal): Promise<void> {
    const { readerOf, isUsable } = this.#options;
    if (performance.now() < this.#dueMs && this.members.some(isUsable)) return;
    this.#dueMs = performance.now() + LOOKUP_MS;
    let addresses: readonly string[];
    try {
      addresses = (await orAborted(resolver.resolve(host), signal)).slice(0, MAX_ADDRESSES);
    } catch (cause) {
      this.error = new SyncerError('DNS_FAILED', errorText(cause), {}, { cause });
      return;
    }
    const before = this.members;
    const current = addresses.map(
      address => before.find(each => each.address === address) ?? readerOf(address),
    );
    const former = before.filter(each => !current.includes(each));
    const kept = former.filter(each => isUsable(each) || each.state.name === 'untried');
    this.members = current.some(isUsable) ? current : [...current, ...kept];
    this.error = undefined;
    await stop(former.filter(each => !this.members.includes(each)));
  }
}

export async function stop(readers: readonly AsyncDisposable[]): Promise<void> {
  await Promise.all(readers.map(reader => reader[Symbol.asyncDispose]()));
}
