import { addRaftEntries, readRaftIndex, SMALL_INDEX_GAP } from '../../client-apps/survey/tokens.ts';
import { errorText } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import type { Context } from '../../config/context.ts';
import { failoverWith, storedOptions } from '../../promotion/options.ts';
import { FINISH_REQUEST } from '../../server/operations/promotion-queue.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import { unseenMargin } from '../../promotion/unseen-revisions.ts';
import type { TokenStatus } from '../../promotion/restarts.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import {
  askSource,
  compareIssuers,
  INDEX_SLACK,
  type Issuer,
  issuersFile,
  readIssuer,
  UNKNOWN_ISSUER,
} from '../tokens/issuers.ts';
import type { ReadinessFacts } from './facts.ts';

const BATCH = 1_000;
/** For logins at a source that still responds. */
const MIN_MARGIN = 200;

interface TokenPromotion {
  readonly client: EtcdClient;
  readonly sourceId: bigint;
  /** True if the positions in `facts` are raft indexes. */
  readonly isRaft: boolean;
  readonly facts: ReadinessFacts;
  readonly request: PromotionRequest;
  readonly onProgress: (done: number, total: number) => void;
  readonly signal: AbortSignal;
}

/**
 * Raises the standby's raft index past the source's simple tokens, and returns what is left. A dry run
 * only compares. A failure costs restarts, so it does not fail the promotion.
 */
export async function raiseIndex(
  context: Context,
  promotion: TokenPromotion,
): Promise<TokenStatus | undefined> {
  const { client, facts, isRaft, request, signal } = promotion;
  if (facts.hasRevisions === false) return undefined;
  try {
    const standby = await readIssuer(client, { isFresh: true });
    if (standby.kind === 'none') return undefined;
    const source = await findSource(context, promotion);
    const tokens = compareIssuers(source, standby);
    if (request.dryRun || tokens?.kind !== 'simple') return tokens;
    const { index = 0 } = standby;
    // Without the source's index, the service is assumed to have kept the standby's close to it.
    const gap = (source.index ?? index) - index;
    const margin = Math.max(MIN_MARGIN, unseenMargin(facts)) + (isRaft ? 0 : INDEX_SLACK);
    const { bumpLimit } =
      request === FINISH_REQUEST ? failoverWith(storedOptions(context.config)) : request;
    const rise = await pad(promotion, { index, needed: gap, wanted: gap + margin }, bumpLimit);
    const raised = { ...standby, index: index + rise };
    const sourceId = promotion.sourceId.toString(16);
    // A resumed promotion reports the gap again, without asking the source.
    if (rise < gap && !request.rehearsal)
      await issuersFile(context).save({ sourceId, source, standby: raised });
    return compareIssuers(source, raised);
  } catch (error) {
    signal.throwIfAborted();
    context.logger.warn(
      { reason: errorText(error) },
      "could not prepare the standby for the primary's tokens",
    );
    return { kind: 'simple' };
  }
}

async function findSource(
  context: Context,
  { sourceId, isRaft, facts, signal }: TokenPromotion,
): Promise<Issuer> {
  const stored = await issuersFile(context).load();
  const known = stored?.sourceId === sourceId.toString(16) ? stored.source : UNKNOWN_ISSUER;
  if (!isRaft) return (facts.isSourceAnswering && (await askSource(context, signal))) || known;
  const { received, confirmed, sourceCommitted } = facts;
  return {
    ...known,
    index: Math.max(received, confirmed, sourceCommitted, known.index ?? 0) || undefined,
  };
}

/** Raises the index by `wanted`, and returns how far it rose. It gives up once `needed` is out of reach. */
async function pad(
  promotion: TokenPromotion,
  { index, needed, wanted }: Readonly<Record<'index' | 'needed' | 'wanted', number>>,
  limitSeconds: number,
): Promise<number> {
  const { client, onProgress, signal } = promotion;
  const startedMs = performance.now();
  let done = 0;
  while (done < wanted) {
    onProgress(done, wanted);
    const count = Math.min(BATCH, wanted - done);
    await orAborted(addRaftEntries(client, count), signal);
    done += count;
    // Other pairs may be raising the same standby's index.
    if (done < wanted)
      done = Math.max(done, ((await orAborted(readRaftIndex(client), signal)) ?? 0) - index);
    const projectedMs = (performance.now() - startedMs) * Math.max(1, needed / done);
    if (done >= SMALL_INDEX_GAP && projectedMs > limitSeconds * 1_000) break;
  }
  return done;
}
