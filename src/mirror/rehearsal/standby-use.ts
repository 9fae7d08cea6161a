import { describeLeases, describeReaders } from '../../client-apps/inherited-leases/describe.ts';
import { errorText } from '../../base/errors/errors.ts';
import { formatCountOf } from '../../base/util/units.ts';
import type { Context } from '../../config/context.ts';
import { reverseConfig } from '../../config/reverse.ts';
import type { PromotionIssue } from '../../promotion/issues.ts';
import { rehearsalProtection } from '../../status/rehearsal-status.ts';
import { DatabaseSizes } from '../../download/database-sizes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toId } from '../../etcd/client/int64.ts';
import { hasRevisions } from '../guards/revisions.ts';
import type { Destination } from '../pipeline/destination.ts';

const WATCHES =
  'open watches stay open, unless they lag. Raising the revision rewrites the keys and compacts the standby, so a watch that resumes from an earlier revision is canceled';
const CHAINED =
  "the standby has a learner. If that is another pair's, the test's writes reach that pair's standby too, until the undo";
const UNDO =
  "the undo needs only the test's clients to stop. Readers stay connected, and their watches see each correction";

/**
 * Says what the standby's readers will see, and what a rehearsal leaves unprotected.
 *
 * @param destination the pipeline's
 */
export async function rehearsalWarnings(
  context: Context,
  { client, leases }: Pick<Destination, 'client' | 'leases'>,
  skipsCompaction = false,
): Promise<(PromotionIssue | string)[]> {
  const { config } = context;
  const watches = await countWatches(context, client).then(
    count => formatCountOf(count, 'watch stream'),
    (error: unknown) => `their watches could not be counted: ${errorText(error)}`,
  );
  // A member list that cannot be read is reported with the watches.
  const list = await client.memberList().catch(() => undefined);
  return [
    describeReaders(watches),
    ...(list?.members.some(({ isLearner }) => isLearner) ? [CHAINED] : []),
    ...(hasRevisions(config.source) && !skipsCompaction ? [WATCHES] : []),
    ...describeLeases(leases.size, config.leaseTtlFloor, config),
    { kind: 'detail', text: UNDO },
    ...(config.source === 'raft' ? [] : [rehearsalProtection(config.source)]),
  ];
}

/** etcd counts streams, but not who has opened them, nor who only reads. */
async function countWatches(context: Context, client: EtcdClient): Promise<number> {
  using sizes = await DatabaseSizes.open({ ...context, config: reverseConfig(context.config) });
  const members = (await client.memberList()).members.map(({ ID, clientURLs, isLearner }) => ({
    id: toId(ID),
    clientUrls: clientURLs ?? [],
    isLearner: isLearner === true,
  }));
  const { watches, isPartial } = await sizes.clientStreams(members);
  const others = watches - client.openWatches;
  if (others > 0) return others;
  if (isPartial) throw new Error('a member has not served its metrics');
  return 0;
}
