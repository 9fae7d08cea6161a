import { ERROR_CODES } from '../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import { firstAnswering, PathReturn } from '../base/net/paths.ts';
import { type PeerDirectory, WrongServerError } from './peer-directory.ts';
import type { PeerMember } from './types.ts';

/** `hasFailed` is false for a return to a preferred URL, while the previous one still works. */
type PathListener = (member: bigint, url: string, hasFailed: boolean) => void;

/** The path to one member. */
interface Path {
  member: PeerMember;
  clusterId: bigint | undefined;
  /** The URL that was chosen last. */
  url: string | undefined;
  /** A `suspect` URL is probed first at the next use, and a `failed` one last. */
  state: 'working' | 'suspect' | 'failed';
  choosing: Promise<string> | undefined;
  readonly pathReturn: PathReturn;
}

/**
 * Chooses the URL at which each member of one cluster is reached. All streams and requests to a
 * member use the same URL. They move to another when it fails, and back when a preferred one has
 * worked for a while. A member with a single URL is never probed.
 */
export class MemberPaths {
  readonly #directory: PeerDirectory;
  readonly #paths = new Map<bigint, Path>();
  readonly #listeners = new Set<PathListener>();

  constructor(directory: PeerDirectory) {
    this.#directory = directory;
  }

  /** See `PeerHttp.urlOf`. */
  async urlOf(member: PeerMember, clusterId?: bigint): Promise<string> {
    const urls = this.#directory.urlsOf(member);
    if (urls.length <= 1) return urls[0] ?? '';
    const path = this.#pathTo(member);
    path.member = member;
    path.clusterId = clusterId ?? path.clusterId;
    if (path.state === 'working' && path.url && urls.includes(path.url)) return path.url;
    path.choosing ??= this.#choose(path, urls).finally(() => {
      path.choosing = undefined;
    });
    return await path.choosing;
  }

  /** Returns the one of `members` that a configured URL reaches, if any. */
  async memberAt<M extends PeerMember>(url: string, members: readonly M[]): Promise<M | undefined> {
    const verified = members.map(async member => {
      await this.#directory.verify(url, member, undefined);
      return member;
    });
    return await Promise.any(verified).catch(() => undefined);
  }

  /** Returns the member's best URL if `url` is a worse one. */
  preferredTo(member: PeerMember, url: string): string | undefined {
    return this.#betterThan(member, url).find(each => this.#directory.isKnownFor(member, each));
  }

  /** Calls `listener` when a member's URL changes. Returns a function that ends the calls. */
  onChange(listener: PathListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** A request has failed. That may be the member's fault, so its path is kept if it still answers. */
  markSuspect(requestUrl: string): void {
    const isAt = (base = ''): boolean => requestUrl.startsWith(`${base.replace(/\/+$/, '')}/`);
    for (const path of this.#paths.values())
      if (path.state === 'working' && isAt(path.url)) path.state = 'suspect';
  }

  /** A stream at this URL went silent or was misrouted. It may still pass a probe, so others go first. */
  avoid(member: PeerMember, url: string, isOtherMember = false): void {
    if (isOtherMember) this.#directory.forget(url);
    const path = this.#paths.get(member.id);
    if (path?.url === url) path.state = 'failed';
  }

  /** Ends the probes, and forgets the choices. */
  clear(): void {
    for (const { pathReturn } of this.#paths.values()) pathReturn.stop();
    this.#paths.clear();
  }

  #pathTo(member: PeerMember): Path {
    const known = this.#paths.get(member.id);
    if (known !== undefined) return known;
    const path: Path = {
      member,
      clusterId: undefined,
      url: undefined,
      state: 'suspect',
      choosing: undefined,
      pathReturn: new PathReturn({
        preferred: () => this.#betterThan(path.member, path.url),
        probe: url => this.#directory.verify(url, path.member, path.clusterId),
        onReturn: url => this.#use(path, url),
      }),
    };
    this.#paths.set(member.id, path);
    return path;
  }

  #betterThan(member: PeerMember, url = ''): string[] {
    const urls = this.#directory.urlsOf(member);
    return urls.slice(0, Math.max(0, urls.indexOf(url)));
  }

  async #choose(path: Path, urls: readonly string[]): Promise<string> {
    const { member, clusterId, url: last, state } = path;
    const ranked = new Set([...this.#directory.advertisedAndConfigured(member), ...urls]);
    const kept = last !== undefined && ranked.delete(last) ? [last] : [];
    const order = state === 'failed' ? [...ranked, ...kept] : [...kept, ...ranked];
    try {
      const url = await firstAnswering(order, each =>
        this.#directory.verify(each, member, clusterId),
      );
      this.#use(path, url);
      return url;
    } catch (failure) {
      // The member is down, which says nothing against any path.
      path.url = undefined;
      const remaining = this.#directory.urlsOf(member);
      const { errors } = failure as AggregateError;
      const own = errors.filter((_, i) => remaining.includes(order[i] ?? ''));
      // The caller's request will say more precisely what answers at the member's own URL.
      const [url] =
        remaining.length === 1 ? remaining : this.#directory.advertisedAndConfigured(member);
      if (
        url !== undefined &&
        own.length > 0 &&
        own.every(each => each instanceof WrongServerError)
      )
        return url;
      throw noPath(own.map(toSyncerError));
    }
  }

  #use(path: Path, url: string): void {
    if (this.#paths.get(path.member.id) !== path) return;
    const isChange = path.url !== url;
    const hasFailed = path.state !== 'working';
    path.url = url;
    path.state = 'working';
    if (!isChange) return;
    path.pathReturn.restart();
    for (const listener of [...this.#listeners]) listener(path.member.id, url, hasFailed);
  }
}

/** A TLS error on one path is what the operator can repair while another path is down. */
function noPath(errors: readonly SyncerError[]): SyncerError {
  const tls = errors.find(({ code }) => ERROR_CODES[code].about === 'connection');
  const text = errors.map(({ message }) => message).join('; ');
  return new SyncerError(tls?.code ?? 'PEER_UNREACHABLE', text, tls?.details);
}
