import * as z from 'zod';
import { NATURAL } from '../../base/util/stored-json.ts';
import { formatId, type PeerHttp, peerUrl } from '../../transport/peer-http.ts';

/** Served at the peer URLs of an instance's virtual members, where the others can find it. */
export const INSTANCE_PATH = '/etcd-syncer/instance';

export const URL_TEXT = z
  .string()
  .max(512)
  .refine(text => /^https?:\/\//.test(text) && URL.canParse(text));

export const INSTANCE_INFO = z.object({
  name: z.string().max(256),
  /** Its HTTP port, which serves the feed. */
  url: URL_TEXT,
  /** The peer URLs of its learner. */
  learnerUrls: z.array(URL_TEXT).max(16),
  /** Higher for a newer leader record. */
  rank: NATURAL,
  /** The last committed entry in its log. Present while it is passive, and could fail over. */
  failoverIndex: NATURAL.optional(),
  /** Present while it is active. It is impaired if it has lost the source or the standby. */
  active: z
    .object({
      term: NATURAL,
      isImpaired: z.boolean(),
      isSourceLost: z.boolean().optional(),
      /** True while it leads as a second virtual member, which may be another instance's. */
      isBorrowing: z.boolean().optional(),
    })
    .optional(),
});

/** What an instance tells the others about itself. */
export type InstanceInfo = z.infer<typeof INSTANCE_INFO>;

const FETCH_TIMEOUT_MS = 1_000;

/** Asks the instance at a virtual member's URL. Rejects if none responds there for this standby. */
export async function fetchInstance(
  http: PeerHttp,
  url: string,
  clusterId: bigint,
  signal: AbortSignal,
): Promise<InstanceInfo> {
  const headers = { 'X-Etcd-Cluster-ID': formatId(clusterId) };
  const timeout = { limitMs: FETCH_TIMEOUT_MS, signal };
  const { body } = await http.get(peerUrl(url, INSTANCE_PATH), headers, undefined, timeout);
  return INSTANCE_INFO.parse(JSON.parse(body.toString('utf8')));
}

/** How long an instance leaves the takeover to each one with a newer record, or an equal one. */
const NEWER_RECORD_MS = 3_000;
const EQUAL_RECORD_MS = 500;

/** Returns the active instance. A deposed one may not know it yet, so the highest term counts. */
export function activeAmong(instances: readonly InstanceInfo[]): InstanceInfo | undefined {
  const termOf = ({ active }: InstanceInfo): number => active?.term ?? 0;
  return instances.filter(({ active }) => active).toSorted((a, b) => termOf(b) - termOf(a))[0];
}

/**
 * Returns the instance that should fail over instead of this one. An instance that lacks entries
 * cannot tell which revisions to skip.
 *
 * @param own this instance's rank, and the last committed entry in its log
 */
export function preferredForFailover(
  own: { readonly rank: number; readonly index: number },
  others: readonly InstanceInfo[],
): InstanceInfo | undefined {
  const indexOf = ({ failoverIndex = 0 }: InstanceInfo): number => failoverIndex;
  return others
    .filter(other => other.rank >= own.rank && indexOf(other) > own.index)
    .toSorted((a, b) => indexOf(b) - indexOf(a))[0];
}

/**
 * Returns how long an instance waits before it campaigns. An outdated record costs a snapshot, so
 * instances with a newer one go first. They may be unable to take over, so the wait is limited.
 */
export function campaignDelayMs(own: InstanceInfo, others: readonly InstanceInfo[]): number {
  const delayFor = ({ rank, url, active }: InstanceInfo): number => {
    if (active !== undefined || rank < own.rank) return 0;
    if (rank > own.rank) return NEWER_RECORD_MS;
    return url < own.url ? EQUAL_RECORD_MS : 0;
  };
  return others.reduce((sum, other) => sum + delayFor(other), 0);
}
