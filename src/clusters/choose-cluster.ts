import { urlOf } from '../etcd/client/endpoint-url.ts';
import type { StoredClusterIds } from '../storage/data-dir/cluster-ids.ts';

/* Decides which cluster a list of endpoints stands for. This file does no I/O. */

/** What one endpoint has said about its cluster. */
export interface Answer {
  readonly endpoint: string;
  /** 0 for a proxy that does not reveal it. */
  readonly clusterId: bigint;
  /** The URLs that the members advertise. Empty if listing them needs a login. */
  readonly clientUrls: readonly string[];
}

export type Choice =
  | { readonly kind: 'cluster'; readonly clusterId: bigint }
  /** No answer has a cluster ID. */
  | { readonly kind: 'unknown' }
  /** Only other clusters answer. The known one may be at an endpoint that is down. */
  | { readonly kind: 'absent' }
  /** Several clusters answer, and none is known. */
  | { readonly kind: 'mixed' };

/**
 * A restore from a backup gives a cluster a new ID, so the known one cannot be final. Another
 * cluster replaces it only by accounting for every endpoint. Whether replication may continue with
 * the replacement is for the checkpoint and the data directory to say.
 */
export function chooseCluster(
  endpoints: readonly string[],
  answers: readonly Answer[],
  known: bigint | undefined,
): Choice {
  const ids = clusterIdsIn(answers);
  const [first] = ids;
  if (first === undefined) return { kind: 'unknown' };
  if (known === undefined)
    return ids.length === 1 ? { kind: 'cluster', clusterId: first } : { kind: 'mixed' };
  if (ids.includes(known)) return { kind: 'cluster', clusterId: known };
  const isReplaced = ids.length === 1 && unaccountedFor(endpoints, answers).length === 0;
  return isReplaced ? { kind: 'cluster', clusterId: first } : { kind: 'absent' };
}

export function clusterIdsIn(answers: readonly Answer[]): readonly bigint[] {
  return [...new Set(answers.map(({ clusterId }) => clusterId))].filter(id => id !== 0n);
}

/** Returns the endpoints that have neither answered nor been listed as a member's URL. */
export function unaccountedFor(
  endpoints: readonly string[],
  answers: readonly Answer[],
): readonly string[] {
  const urls = answers.flatMap(({ endpoint, clientUrls }) => [endpoint, ...clientUrls]).map(urlOf);
  return endpoints.filter(endpoint => !urls.includes(urlOf(endpoint)));
}

/**
 * Returns the ID of the stored cluster that shares the most endpoints with the list. The option's
 * name does not count, since the clusters change roles, and operators may then swap the options.
 */
export function storedIdOf(
  endpoints: readonly string[],
  { source, dest }: StoredClusterIds,
): bigint | undefined {
  const urls = endpoints.map(urlOf);
  const shared = (cluster: typeof source): number =>
    cluster?.endpoints.filter(endpoint => urls.includes(urlOf(endpoint))).length ?? 0;
  if (shared(source) === shared(dest)) return undefined;
  const best = shared(source) > shared(dest) ? source : dest;
  return best && BigInt(`0x${best.cluster_id}`);
}
