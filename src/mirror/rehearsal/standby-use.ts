import { errorText } from '../../base/errors/errors.ts';
import { formatCountOf } from '../../base/util/units.ts';
import type { Context } from '../../config/context.ts';
import { DatabaseSizes } from '../../download/database-sizes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toId } from '../../etcd/client/int64.ts';
import { rehearsalProtection } from '../../server/status/fields/rehearsal-status.ts';
import { reverseConfig } from '../failback/reverse-options.ts';

const STALE = "will see stale data and the rehearsal's writes";

/**
 * Says who uses the standby, and what a rehearsal leaves unprotected.
 *
 * @param client the pipeline's client of the destination
 */
export async function rehearsalWarnings(context: Context, client: EtcdClient): Promise<string[]> {
  const { source } = context.config;
  const users = await describeUsers(context, client).catch((error: unknown) => [
    `could not find out who uses the standby (${errorText(error)}): any client there ${STALE}`,
  ]);
  return [...users, ...(source === 'raft' ? [] : [rehearsalProtection(source)])];
}

/** etcd counts streams, but not who has opened them, nor who only reads. */
async function describeUsers(context: Context, client: EtcdClient): Promise<string[]> {
  const sizes = await DatabaseSizes.open({ ...context, config: reverseConfig(context.config) });
  try {
    const members = (await client.memberList()).members.map(({ ID, clientURLs, isLearner }) => ({
      id: toId(ID),
      clientUrls: clientURLs ?? [],
      isLearner: isLearner === true,
    }));
    const { watches, isPartial } = await sizes.clientStreams(members);
    const others = watches - client.openWatches;
    if (others > 0)
      return [
        `other clients have ${formatCountOf(others, 'watch stream')} open at the standby, and ${STALE}`,
      ];
    if (isPartial) throw new Error('a member has not served its metrics');
    return [];
  } finally {
    sizes.close();
  }
}
