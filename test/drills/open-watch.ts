import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3, type WatchBuilder, type Watcher } from 'etcd3';
import { until } from '../kit/until.ts';

const TIMEOUT_MS = 3_000;

const CALL_MS = 10_000;

export interface OpenWatch {
  readonly client: Etcd3;
  readonly watcher: Watcher;
}

/**
 * Opens a watch on a cluster whose members may be restarting. An auth token reaches some members
 * later than others. etcd3 abandons the watch on that error, and a second watch on the same client
 * may hang, so each attempt uses a new client.
 */
export async function openWatch(
  endpoints: readonly string[],
  auth: { readonly username: string; readonly password: string } | undefined,
  build: (watch: WatchBuilder) => WatchBuilder,
): Promise<OpenWatch> {
  let opened: OpenWatch | undefined;
  await until(async () => {
    const client = new Etcd3({
      hosts: [...endpoints],
      ...(auth && { auth }),
      // Without a deadline, a call can wait forever on a member that has stopped.
      defaultCallOptions: ({ isStream }) => (isStream ? {} : { deadline: Date.now() + CALL_MS }),
    });
    let watcher: Watcher | undefined;
    try {
      watcher = await Promise.race([build(client.watch()).create(), sleep(TIMEOUT_MS, undefined)]);
      if (watcher === undefined) throw new Error('the watch request timed out');
      opened = { client, watcher };
    } finally {
      if (watcher === undefined) client.close();
    }
    return opened !== undefined;
  }, 'a watch');
  if (opened === undefined) throw new Error('no watch');
  return opened;
}

/**
 * Cancels the watch and closes its client. The wait is bounded, because a stopped member never
 * confirms the cancellation.
 */
export async function closeWatch({ client, watcher }: OpenWatch): Promise<void> {
  await Promise.race([watcher.cancel(), sleep(TIMEOUT_MS)]);
  client.close();
}
