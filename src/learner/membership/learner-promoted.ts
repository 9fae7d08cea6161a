import { SyncerError } from '../../base/errors/errors.ts';
import { detectManager } from '../../client-apps/manager.ts';
import { ownEndpoints } from '../../clusters/identity.ts';
import type { LearnerConfig } from '../../config/options/learner.ts';
import type { ProgramConfig } from '../../config/options/program.ts';
import type { SourceConfig } from '../../config/options/source.ts';
import { advertiseUrls } from '../../config/own-urls.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { adviseAdding, listMembers } from './source-members.ts';

/**
 * Builds the error that explains why a learner that was promoted to voter is not replaced, and how
 * to continue.
 */
export async function promotedLearnerError(
  config: SourceConfig & LearnerConfig & ProgramConfig,
  source: EtcdClient | undefined,
  memberId: bigint,
): Promise<SyncerError> {
  // The source user may not be allowed to read those keys. The message then names no manager.
  const manager = source && (await detectManager(source).catch(() => undefined));
  const cause = manager
    ? `The primary appears to be managed by ${manager}`
    : 'Either `member promote` was run, or a manager such as k3s promotes every learner';
  const view =
    source && (await listMembers(source, { linearizable: false }).catch(() => undefined));
  const { text: advice, details } = adviseAdding({
    name: config.name,
    peerUrls: advertiseUrls(config),
    endpoints: ownEndpoints('source', config),
    // A grpc-proxy lists only itself, with cluster ID 0.
    members: view?.clusterId ? view.members.filter(({ id }) => id !== memberId) : undefined,
    maxLearners: config.sourceMaxLearners,
  });
  const text = `learner ${memberId.toString(16)} was promoted to voter and has removed itself; --join will not add another. ${cause}. Prevent that; ${advice}`;
  return new SyncerError('SEAT_PROMOTED', text, details);
}
