import { setTimeout as sleep } from 'node:timers/promises';
import type { Etcd3 } from 'etcd3';

const TIMEOUT_MS = 30_000;

/**
 * Watches all keys from another cluster's revision, as a client does after a failover. The server
 * must report that revision as compacted, instead of sending unrelated events or nothing at all.
 * Returns '' if it does, and otherwise a description of what happened.
 */
export async function watchFromOldRevision(client: Etcd3, revision: number): Promise<string> {
  const stream = await client.watchClient.watch();
  const outcome = new Promise<string>(resolve => {
    stream.on('error', error => resolve(String(error)));
    stream.on('data', ({ created, events, compact_revision }) => {
      if (Number(compact_revision) > revision) resolve('');
      else if (!created) resolve(`the watch received ${events.length} events`);
    });
  });
  const everything = Buffer.from('\0');
  stream.write({
    create_request: { key: everything, range_end: everything, start_revision: String(revision) },
  });
  try {
    return await Promise.race([
      outcome,
      sleep(TIMEOUT_MS).then(() => 'the watch received no compaction notice'),
    ]);
  } finally {
    stream.cancel();
  }
}
