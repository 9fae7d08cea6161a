import { withTimeout } from '../../../base/util/pause.ts';
import { sourceCluster } from '../../../clusters/cluster.ts';
import type { Context } from '../../../config/context.ts';
import type { Config } from '../../../config/options.ts';
import { storeRevision } from '../../../promotion/stored-revision.ts';
import type { ServingSource } from '../../../status/source-status.ts';
import { hasLearner, hasLostSource } from '../figures.ts';
import { situationOf } from '../situation.ts';
import type { Status } from '../status.ts';
import { Poll } from './poll.ts';

const POLL_MS = 2_000;
const TIMEOUT_MS = 2_000;

/** Tells a source whose peer ports are cut off from one that is down. It asks only during an outage. */
export class ClientPortWatch {
  readonly #poll: Poll<ServingSource | undefined>;
  #lostClusterId: string | undefined;

  constructor(context: Context, currentConfig: () => Promise<Config>) {
    this.#poll = new Poll({
      subject: () => this.#lostClusterId,
      read: async (id, signal) =>
        await findServing({ ...context, config: await currentConfig() }, BigInt(`0x${id}`), signal),
      intervalMs: POLL_MS,
    });
  }

  get serving(): ServingSource | undefined {
    return this.#poll.result?.value;
  }

  /** Starts and stops the polls. */
  sample(facts: Status): void {
    this.#lostClusterId = findLostCluster(facts);
  }

  start(): AsyncDisposable {
    return this.#poll.start();
  }
}

/** Returns the source's ID if the learner should be receiving from it, but is not. */
function findLostCluster(status: Status): string | undefined {
  const { phase, source, last_errors, member_lists } = status;
  if (!hasLearner(status) || phase === 'passive' || phase === 'stopped') return undefined;
  if (!['following', 'rehearsing', 'unconnected'].includes(situationOf(status))) return undefined;
  if (hasLostSource(status)) return source.cluster_id;
  const cannotConnect = phase === 'seating' && last_errors.at(-1)?.code === 'SOURCE_UNREACHABLE';
  return cannotConnect ? member_lists?.source.cluster_id : undefined;
}

async function findServing(
  context: Context,
  clusterId: bigint,
  signal: AbortSignal,
): Promise<ServingSource | undefined> {
  const source = sourceCluster(context);
  const search = { requiresLeader: true, signal: withTimeout(signal, TIMEOUT_MS) };
  const asked = source.endpoints.map(url => source.revisionAt(url, clusterId, search));
  const answers = (await Promise.all(asked)).filter(answer => answer !== undefined);
  if (answers.length === 0) return undefined;
  const revision = Math.max(...answers.map(answer => answer.revision));
  await storeRevision(context, clusterId, revision);
  return { revision, members: answers.map(({ memberId }) => memberId.toString(16)) };
}
