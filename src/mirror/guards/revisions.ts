import { isSourceAccessDenied } from '../../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { SourceKind } from '../../base/model/position.ts';
import { formatCount } from '../../base/util/units.ts';
import { readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import type { DestinationConfig } from '../../config/options/destination.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import type { RevisionState } from '../../server/status/status.ts';

/*
 * In mirror mode the destination numbers its revisions independently of the source. A client that
 * remembers a source revision across a promotion is only safe if the destination's revisions are
 * all higher. This file checks that, and picks a high enough starting revision for a new
 * destination.
 */

/**
 * How far the destination's revision must be above the source's to count as safe. At 1,000 writes
 * per second, the source needs about ten years to close this gap.
 */
const SAFE_LEAD = 3e11;

interface RevisionVerdict {
  readonly state: RevisionState;
  /** States both revisions and, unless the state is `high`, the consequence for clients. */
  readonly text: string;
}

const CLIENT_IMPACT =
  'Kubernetes and other clients that keep revisions may mistake old data for new';

/**
 * Decides whether the destination's revision is high enough for clients that remember revisions of
 * the source. A low revision is harmless until promotion, and cheap to fix before then. The state
 * `overtaken` means that the destination is still ahead, but by less than SAFE_LEAD.
 *
 * @param source the highest revision that the source may have issued
 */
export function compareRevisions(source: number, destination: number): RevisionVerdict {
  const destinationText = `the standby's revision (${formatCount(destination)})`;
  const sourceText = `the primary's (${formatCount(source)})`;
  if (destination - source >= SAFE_LEAD)
    return { state: 'high', text: `${destinationText} is far above ${sourceText}` };
  return destination > source
    ? {
        state: 'overtaken',
        text: `${destinationText} is too close to ${sourceText}, which may overtake it: ${CLIENT_IMPACT}`,
      }
    : { state: 'low', text: `${destinationText} is not above ${sourceText}: ${CLIENT_IMPACT}` };
}

interface Revisions {
  /** The highest revision that the source is known to have issued; 0 if unknown. */
  readonly source: number;
  /** False if `source` comes from a checkpoint, which may be far behind. */
  readonly isSourceCurrent: boolean;
  readonly destination: number;
}

type SourceClient = Pick<EtcdClient, 'range' | 'readKeys'>;

/**
 * Reads the revisions of both clusters. If the source is unreachable, its revision is taken from
 * the checkpoints at the destination.
 */
export async function readRevisions(
  { checkpointPrefix }: Pick<DestinationConfig, 'checkpointPrefix'>,
  source: SourceClient | undefined,
  destination: Pick<EtcdClient, 'range'>,
): Promise<Revisions> {
  const { revision, checkpoints } = await readClusterCheckpoints(destination, checkpointPrefix);
  const current = source && (await revisionOf(source, checkpointPrefix).catch(() => undefined));
  const checkpointed = checkpoints.map(checkpoint => checkpoint.revision);
  return {
    source: Math.max(current ?? 0, ...checkpointed),
    isSourceCurrent: current !== undefined,
    destination: revision,
  };
}

async function revisionOf(source: SourceClient, checkpointPrefix: string): Promise<number> {
  try {
    return (await readClusterCheckpoints(source, checkpointPrefix)).revision;
  } catch (error) {
    if (!isSourceAccessDenied(toSyncerError(error).code)) throw error;
    // An empty transaction needs no permission. etcd serves it as a read, without a raft entry.
    return toNumber((await source.readKeys([])).header?.revision);
  }
}

/**
 * ZooKeeper has no revisions that an etcd client could remember, so the destination's cannot be too
 * low.
 */
export function hasRevisions(source: SourceKind): boolean {
  return source !== 'zookeeper';
}

interface RevisionSources {
  readonly source: { readonly identity: { readonly kind: SourceKind } };
  readonly destination: { readonly writer: { readonly revision: number } };
  readonly storage: { readonly state: { readonly revision: number } };
}

/**
 * Compares the source's and the destination's revision as running replication knows them. Returns
 * undefined until both are known, or if the source has no revisions.
 */
export function revisionVerdictOf(pipeline: RevisionSources): RevisionVerdict | undefined {
  const { destination, storage } = pipeline;
  if (!hasRevisions(pipeline.source.identity.kind)) return undefined;
  const source = storage.state.revision;
  const { revision } = destination.writer;
  return source === 0 || revision === 0 ? undefined : compareRevisions(source, revision);
}

/**
 * Logs DEST_REVISION_LOW if the destination's revision is too low for clients that keep revisions.
 *
 * @param isNew true on the first replication to this destination. Logs a warning then, because that
 *   is the cheapest time to recreate it.
 */
export function logLowRevision(pipeline: RevisionSources, isNew: boolean, logger: Logger): void {
  const verdict = revisionVerdictOf(pipeline);
  if (verdict === undefined || verdict.state === 'high') return;
  logger[isNew ? 'warn' : 'info']({ code: 'DEST_REVISION_LOW' }, verdict.text);
}

/** More revisions than an etcd cluster issues in its lifetime: 3,000 per second for ten years. */
const REVISION_STEP = 1e12;
/**
 * An etcd-syncer that later replicates from the standby stores revisions in 48 bits (see
 * record-codec.ts).
 */
const MAX_REVISION = 1e14;

/**
 * Chooses a new standby's initial revision, which the source has not reached and never will. Throws
 * CONFIG_INVALID if `wanted` is out of range.
 *
 * @param wanted the operator's choice; the default is a round number at least REVISION_STEP above
 *   the source's
 */
export function firstRevision(source: number, wanted: number | undefined): number {
  if (wanted === undefined)
    return Math.ceil((source + REVISION_STEP) / REVISION_STEP) * REVISION_STEP;
  if (wanted > source && wanted <= MAX_REVISION) return wanted;
  const text = `--standby-revision must be above the primary's revision (${source}) and at most ${MAX_REVISION}`;
  throw new SyncerError('CONFIG_INVALID', text);
}
