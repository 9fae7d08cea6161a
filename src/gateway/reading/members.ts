import { ReturnDamper } from '../../base/net/paths.ts';
import { LOOPBACK } from '../../base/util/loopback.ts';
import { hostsOf } from '../../config/hosts.ts';

/* Decides at which URLs a cluster's members are reached. Pure. */

/** Bounds what a member list can make the gateway dial. */
const MAX_DISCOVERED = 32;
/** Paths that begin to work this close together show that the member was down, and not a path. */
const TOGETHER_MS = 1_000;

export interface Advertised {
  readonly clientUrls: readonly string[];
  readonly peerUrls: readonly string[];
}

/**
 * Returns the advertised URLs of the members that `configured` lacks, so that the gateway outlives
 * their replacement. There are none unless an advertised URL is among those in use: behind NAT or
 * a load balancer, they may lead anywhere.
 */
export function discoverUrls(
  advertised: readonly Advertised[],
  configured: readonly string[],
  inUse: readonly string[],
): readonly string[] {
  const all = advertised.flatMap(({ clientUrls }) => clientUrls);
  const model = all.find(url => inUse.includes(url));
  if (model === undefined) return [];
  // Members may advertise the gateways' address, for clients that synchronize their endpoints.
  const ownUrls = ({ clientUrls, peerUrls }: Advertised): readonly string[] =>
    clientUrls
      .filter(url => URL.canParse(url) && all.indexOf(url) === all.lastIndexOf(url))
      .filter(url => hostsOf(peerUrls).includes(new URL(url).hostname));
  return advertised
    .filter(({ clientUrls }) => !clientUrls.some(url => configured.includes(url)))
    .flatMap(ownUrls)
    .filter(url => isAlike(new URL(url), new URL(model)))
    .slice(0, MAX_DISCOVERED);
}

function isAlike(one: URL, other: URL): boolean {
  return (
    one.protocol === other.protocol && LOOPBACK.test(one.hostname) === LOOPBACK.test(other.hostname)
  );
}

export interface HealthyPath<Path> {
  readonly path: Path;
  /** Equal for the paths that lead to the same port of one member. */
  readonly member: string;
  readonly sinceMs: number;
}

/** Uses one path for each member: the first that works, and an earlier one again once that is stable. */
export class PathChoice<Path> {
  readonly #members = new Map<string, { path: Path; readonly damper: ReturnDamper }>();

  /** @param paths in order of preference */
  choose(paths: readonly HealthyPath<Path>[], nowMs: number): readonly Path[] {
    const best = paths.filter(path => path === paths.find(each => each.member === path.member));
    return best.map(({ path, member, sinceMs }) => {
      const used = this.#members.get(member) ?? { path, damper: new ReturnDamper() };
      this.#members.set(member, used);
      const current = paths.find(each => each.path === used.path && each.member === member);
      if (current === undefined) used.damper.left(nowMs);
      const isDamped = current !== undefined && sinceMs - current.sinceMs > TOGETHER_MS;
      if (!isDamped || used.damper.tryReturn(sinceMs, nowMs)) used.path = path;
      return used.path;
    });
  }
}
