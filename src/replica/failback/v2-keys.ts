import { open } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { dirname } from 'node:path';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { requireFreeSpace } from '../../base/util/files.ts';
import { listsV2Keys, V2_KEYS_PATH } from '../../preflight/v2-keys.ts';
import type { ClientPort } from '../peer/client-ports.ts';

/*
 * etcd 3.5 keeps the keys of its v2 API outside its database. They are not replicated, a saved
 * snapshot lacks them, and seeding erases them. A member serves them even without a leader.
 */

export const V2_KEYS_FILE = 'v2-keys.json';

/** Returns the first port that lists v2 keys. Throws if a member has the API, but cannot be read. */
export async function findV2Keys(
  ports: readonly ClientPort[],
  signal: AbortSignal,
): Promise<ClientPort | undefined> {
  for (const port of ports) {
    const listing = await openListing(port, signal);
    if (listing !== undefined && (await listsV2Keys(listing))) return port;
  }
  return undefined;
}

/** Writes etcd's own listing of the v2 keys to a file, if there are any, and syncs it. */
export async function saveV2Keys(
  path: string,
  ports: readonly ClientPort[],
  signal: AbortSignal,
): Promise<void> {
  const port = await findV2Keys(ports, signal);
  if (port === undefined) return;
  await using file = await open(path, 'w', 0o600);
  const listing: AsyncIterable<Buffer> = await port.get(
    `${V2_KEYS_PATH}?recursive=true&sorted=true`,
    signal,
  );
  for await (const chunk of listing) {
    await requireFreeSpace(dirname(path), chunk.length);
    await file.writeFile(chunk);
  }
  await file.sync();
}

async function openListing(
  port: ClientPort,
  signal: AbortSignal,
): Promise<IncomingMessage | undefined> {
  try {
    return await port.get(V2_KEYS_PATH, signal);
  } catch (cause) {
    signal.throwIfAborted();
    const { details, message } = toSyncerError(cause);
    if (typeof details.status !== 'number' || details.status >= 500) throw cause;
    // etcd answers 404 without the v2 API, and a proxy may answer differently.
    if (details.status !== 401) return undefined;
    const text = `the cluster's v2 keys would be erased, and cannot be read (${message}): let the v2 role "guest" read them, or save them and restart the members without --enable-v2`;
    throw new SyncerError('FAILBACK_FAILED', text, {}, { cause });
  }
}
