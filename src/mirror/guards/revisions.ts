import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { SourceKind } from '../../base/model/position.ts';
import { formatCount } from '../../base/util/units.ts';
import type { DestinationConfig } from '../../config/options/destination.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { RevisionState } from '../../server/status/status.ts';
import { readWriters } from './refuse-reversed.ts';

/** A lead that the source needs years to make up: about ten at 1,000 writes per second. */
const YEARS = 3e11;

interface RevisionVerdict {
  readonly state: RevisionState;
  /** States both revisions and, unless the state is `high`, the consequence for clients. */
  readonly text: string;
}

const MEANING =
  'after a promotion, Kubernetes and other clients that watch or compare by revision may silently mistake old data for new. Clients that do not keep revisions, such as those of Dubbo and Patroni, are not affected';

/**
 * Decides whether the destination's revision is high enough for clients that remember revisions of
 * the source. A low revision is harmless until promotion, and cheap to fix before then.
 *
 * @param source the highest revision that the source may have issued
 */
export function judgeRevisions(source: number, destination: number): RevisionVerdict {
  const ours = `the destination's revision (${formatCount(destination)})`;
  const theirs = `the source's (${formatCount(source)})`;
  if (destination - source >= YEARS)
    return { state: 'high', text: `${ours} is far above ${theirs}` };
  return destination > source
    ? { state: 'overtaken', text: `${ours} is above ${theirs}, but the source may overtake it: ${MEANING}` }
    : { state: 'low', text: `${ours} is not above ${theirs}: ${MEANING}` };
}

interface Revisions {
  /** The highest revision that the source is known to have issued; 0 if unknown. */
  readonly source: number;
  readonly destination: number;
}

/**
 * Reads the revisions of both clusters. If the source is unreachable or denies the read, its
 * revision is taken from the checkpoints at the destination.
 */
export async function readRevisions(
  { checkpointPrefix }: Pick<DestinationConfig, 'checkpointPrefix'>,
  source: Pick<EtcdClient, 'range'> | undefined,
  destination: Pick<EtcdClient, 'range'>,
): Promise<Revisions> {
  const { revision, checkpoints } = await readWriters(destination, checkpointPrefix);
  const told = source && (await readWriters(source, checkpointPrefix).catch(() => undefined));
  const known = checkpoints.map(checkpoint => checkpoint.revision);
  return { source: Math.max(told?.revision ?? 0, ...known), destination: revision };
}

/**
 * ZooKeeper has no revisions that an etcd client could remember, so the destination's cannot be too
 * low.
 */
export function hasRevisions(source: SourceKind): boolean {
  return source !== 'zookeeper';
}

interface Parts {
  readonly source: { readonly identity: { readonly kind: SourceKind } };
  readonly destination: { readonly writer: { readonly revision: number } };
  readonly storage: { readonly state: { readonly revision: number } };
}

/**
 * Compares a pipeline's two revisions. Returns undefined until both are known, or if the source has
 * no revisions.
 */
export function revisionsOf(parts: Parts): RevisionVerdict | undefined {
  const { destination, storage } = parts;
  if (!hasRevisions(parts.source.identity.kind)) return undefined;
  const source = storage.state.revision;
  const { revision } = destination.writer;
  return source === 0 || revision === 0 ? undefined : judgeRevisions(source, revision);
}

/**
 * Logs DEST_REVISION_LOW if the destination's revision is too low for clients that keep revisions.
 *
 * @param isNew true on the first replication to this destination. Logs a warning then, because that
 *   is the cheapest time to recreate it.
 */
export function tellRevisions(parts: Parts, isNew: boolean, logger: Logger): void {
  const found = revisionsOf(parts);
  if (found === undefined || found.state === 'high') return;
  logger[isNew ? 'warn' : 'info']({ code: 'DEST_REVISION_LOW' }, found.text);
}

/** More revisions than an etcd cluster issues in its lifetime: 3,000 per second for ten years. */
const STEP = 1e12;
/**
 * An etcd-syncer that later replicates from the standby stores revisions in 48 bits (see
 * record-codec.ts).
 */
const HIGHEST = 1e14;

/**
 * Chooses a new standby's initial revision, which the source has not reached and never will. Throws
 * CONFIG_INVALID if `wanted` is out of range.
 *
 * @param wanted the operator's choice; the default is a round number at least REVISION_STEP above
 *   the source's
 */
export function firstRevision(source: number, wanted: number | undefined): number {
  if (wanted === undefined) return Math.ceil((source + STEP) / STEP) * STEP;
  if (wanted > source && wanted <= HIGHEST) return wanted;
  const text = `--standby-revision must be above the source's revision (${source}) and at most ${HIGHEST}`;
  throw new SyncerError('CONFIG_INVALID', text);
}
