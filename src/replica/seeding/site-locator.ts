import type { Member } from '../../base/model/changes.ts';
import type { Side } from '../../base/model/side.ts';
import { type PeerHttp, peerUrl } from '../../transport/peer-http.ts';

/** The round trip to each member that responded, in milliseconds. */
type RoundTrips = Readonly<Record<Side, readonly number[]>>;

/** How much longer a round trip must be, both as a ratio and in milliseconds, to imply another site. */
const FARTHER = { ratio: 3, ms: 3 };
/** The shortest counts, since the first opens a connection and others may wait for the CPU. */
const SAMPLES = 5;
const MAX_AGE_MS = 30_000;

/** Returns the cluster whose members are all clearly nearer than any of the other's, if there is one. */
export function nearerSide({ source, destination }: RoundTrips): Side | undefined {
  if (source.length === 0 || destination.length === 0) return undefined;
  const isNearer = (near: readonly number[], far: readonly number[]): boolean => {
    const [nearMs, farMs] = [Math.max(...near), Math.min(...far)];
    return farMs >= nearMs * FARTHER.ratio && farMs >= nearMs + FARTHER.ms;
  };
  if (isNearer(source, destination)) return 'source';
  return isNearer(destination, source) ? 'destination' : undefined;
}

/**
 * Finds out which cluster is at this instance's site, so that the snapshot rate limit can spare its
 * transfers. The direction of replication does not say that: an instance may run at either site.
 */
export class SiteLocator {
  readonly #measure: (side: Side) => Promise<readonly number[]>;
  #local: Side | undefined;
  #dueMs = Number.NEGATIVE_INFINITY;

  /** @param measure returns the round trips to a cluster's members, and never rejects */
  constructor(measure: (side: Side) => Promise<readonly number[]>) {
    this.#measure = measure;
  }

  /** False while unknown. Measures in the background, and only for as long as it is being called. */
  isLocal(side: Side): boolean {
    if (performance.now() >= this.#dueMs) void this.#locate();
    return this.#local === side;
  }

  async #locate(): Promise<void> {
    this.#dueMs = Number.POSITIVE_INFINITY;
    const [source, destination] = await Promise.all([
      this.#measure('source'),
      this.#measure('destination'),
    ]);
    // An outage of one cluster does not move the other.
    if (source.length > 0 && destination.length > 0)
      this.#local = nearerSide({ source, destination });
    this.#dueMs = performance.now() + MAX_AGE_MS;
  }
}

/**
 * Measures the round trip to each voter that responds at its peer port. A learner may be another
 * instance, which says nothing about its cluster's site.
 */
export async function measureRoundTrips(
  http: Pick<PeerHttp, 'get' | 'urlOf'>,
  members: readonly Member[],
): Promise<number[]> {
  const measure = async (member: Member): Promise<number> => {
    const url = peerUrl(await http.urlOf(member), '/version');
    let shortestMs = Number.POSITIVE_INFINITY;
    for (let sample = 0; sample < SAMPLES; sample++) {
      const startMs = performance.now();
      await http.get(url);
      shortestMs = Math.min(shortestMs, performance.now() - startMs);
    }
    return shortestMs;
  };
  const voters = members.filter(({ isLearner }) => !isLearner);
  const results = await Promise.allSettled(voters.map(measure));
  return results.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []));
}
