import { SyncerError } from '../../base/errors/errors.ts';
import { startTask } from '../../base/tasks.ts';
import { responsesTo, whileAdvancing } from '../../base/util/while-advancing.ts';
import { post, type RunningSyncer } from '../../server/admin-client.ts';
import { MAX_FORWARDED_MS } from '../../server/forward/forwarder.ts';

const SILENCE_MS = 60_000;

/** Posts an admin request that may read a whole database, and waits while the service responds. */
export async function postAndWait(
  running: RunningSyncer,
  path: string,
  body: unknown = {},
): Promise<unknown> {
  using _ = startTask('waiting while etcd-syncer works with the clusters');
  const progress = responsesTo(() => running.call({ path: '/status' }));
  const text = `${running.url}${path}: no response within ${SILENCE_MS / 1_000} s`;
  const stalled = (): Error => new SyncerError('STATUS_UNREACHABLE', text);
  const timeoutMs = MAX_FORWARDED_MS;
  return await whileAdvancing({ progress, stallMs: SILENCE_MS, stalled }, signal =>
    post(running, { path, body, timeoutMs, signal }),
  );
}
