import { pause } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import { countCopiersWatches } from '../../server/status/probes/copier-watch.ts';
import { type ClientPort, countWatchers } from '../peer/client-ports.ts';

const WATCHERS_MS = 2_000;
const WATCHERS_POLL_MS = 100;

/** Leaves out the copiers' watches, and those with which etcd-syncer follows clients' writes. */
export async function countLastingWatchers(
  context: Context,
  ports: readonly ClientPort[],
  signal: AbortSignal,
): Promise<number> {
  const ofCopiers = await countCopiersWatches(context);
  const poll = async (): Promise<number> => {
    for (let waitedMs = 0; ; waitedMs += WATCHERS_POLL_MS) {
      const count = Math.max(0, (await countWatchers(ports)) - ofCopiers);
      if (count === 0 || waitedMs >= WATCHERS_MS) return count;
      await pause(WATCHERS_POLL_MS, signal);
    }
  };
  return await (context.recorderWatches?.whileSuspended(poll, signal) ?? poll());
}
