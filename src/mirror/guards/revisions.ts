import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { SourceKind } from '../../base/model/position.ts';
import { formatCount } from '../../base/util/units.ts';
import type { DestinationConfig } from '../../config/options/destination.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { RevisionState } from '../../server/status/status.ts';
import { readWriters } from './refuse-reversed.ts';

/** A number of revisions beyond what a source gives out in years: at 1,000 writes a second they last for ten. */
const YEARS = 3e11;

interface RevisionVerdict {
  readonly state: RevisionState;
  /** A sentence with both revisions and, unless the state is `high`, what that means for clients. */
  readonly text: string;
}

const MEANING =
  'after a cut-over Kubernetes, and whoever else watches or compares by revision, may take old data for new without an error. Clients that keep no revisions, as those of Dubbo and Patroni, notice nothing';

/**
 * Says whether clients may come to the destination with what they know of the source. Nothing is wrong before a cut-over, and
 * until then it can be mended at little cost. Pure.
 *
 * @param source the highest revision that the source may have given out
 */
export function judgeRevisions(source: number, destination: number): RevisionVerdict {
  const ours = `the destination's revision, ${formatCount(destination)},`;
  const theirs = `the source's, ${formatCount(source)}`;
  if (destination - source >= YEARS)
    return { state: 'high', text: `${ours} is far above ${theirs}` };
  return destination > source
    ? { state: 'overtaken', text: `${ours} is not for long above ${theirs}: ${MEANING}` }
    : { state: 'low', text: `${ours} is not above ${theirs}: ${MEANING}` };
}

/** How far both sides have counted their writes. */
interface Revisions {
  /** The highest revision that the source is known to have given out; 0 = unknown. */
  readonly source: number;
  readonly destination: number;
}

/**
 * Asks both sides. A source that doesn't answer, or doesn't let us read, is known by what the checkpoints at the destination
 * say. Errors: those of the destination's client.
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

/** ZooKeeper has no revision that an etcd client could have kept, so the destination's cannot be too low for it. */
export function hasRevisions(source: SourceKind): boolean {
  return source !== 'zookeeper';
}

interface Parts {
  readonly source: { readonly identity: { readonly kind: SourceKind } };
  readonly destination: { readonly writer: { readonly revision: number } };
  readonly storage: { readonly state: { readonly revision: number } };
}

/** How the revisions of both sides stand to each other; undefined until both are known, or if the source has none. */
export function revisionsOf(parts: Parts): RevisionVerdict | undefined {
  const { destination, storage } = parts;
  if (!hasRevisions(parts.source.identity.kind)) return undefined;
  const source = storage.state.revision;
  const { revision } = destination.writer;
  return source === 0 || revision === 0 ? undefined : judgeRevisions(source, revision);
}

/**
 * Logs DEST_REVISION_LOW when the destination's revision is too low for clients that keep revisions.
 *
 * @param isNew nobody has replicated there before: a warning, since setting it up anew costs least now
 */
export function tellRevisions(parts: Parts, isNew: boolean, logger: Logger): void {
  const found = revisionsOf(parts);
  if (found === undefined || found.state === 'high') return;
  logger[isNew ? 'warn' : 'info']({ code: 'DEST_REVISION_LOW' }, found.text);
}

/** More revisions than any etcd gives out in its life: 3,000 a second for ten years. */
const STEP = 1e12;
/** Upper limit: an etcd-syncer that later replicates from the standby keeps revisions in 48 bits (state/record-codec.ts). */
const HIGHEST = 1e14;

/**
 * The revision that a standby begins with: one that the source has not given out and never will. Pure. Errors:
 * CONFIG_INVALID.
 *
 * @param wanted by the operator; undefined = a round number a step or more above the source's
 */
export function firstRevision(source: number, wanted: number | undefined): number {
  if (wanted === undefined) return Math.ceil((source + STEP) / STEP) * STEP;
  if (wanted > source && wanted <= HIGHEST) return wanted;
  const text = `--standby-revision must be above the source's, ${source}, and at most ${HIGHEST}`;
  throw new SyncerError('CONFIG_INVALID', text);
}
