import { randomUUID } from 'node:crypto';
import { SyncerError } from '../../../base/errors/errors.ts';
import { readUnlessLonger } from '../../../base/util/read-at-most.ts';
import type { Store } from './store.ts';

const FOLDER = 'probes/';
const FIRST = Buffer.from('etcd-syncer has tested this store. This object can be deleted.\n');
const SECOND = Buffer.from('This store lets an object be created twice.\n');

/**
 * Tries each kind of request on a test object. Throws ARCHIVE_STORE if one fails, or if the store
 * lets an object be created twice, because two writers could then damage an archive.
 */
export async function probeStore(
  store: Store,
  signal: AbortSignal,
): Promise<{ readonly allowsDeletes: boolean }> {
  const name = FOLDER + randomUUID();
  await store.create(name, FIRST, signal);
  const problem = await findProblem(store, name, signal);
  const allowsDeletes = (await store.delete(name, signal)) === 'deleted';
  if (problem !== undefined) throw new SyncerError('ARCHIVE_STORE', `${store.url} ${problem}`);
  return { allowsDeletes };
}

async function findProblem(
  store: Store,
  name: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  if ((await store.create(name, SECOND, signal)) === 'created')
    return 'lets an object be created twice, so two writers could damage the archive: use a store that supports If-None-Match';
  const body = await store.read(name, signal);
  const stored = body && (await readUnlessLonger(body, FIRST.length));
  if (!stored?.equals(FIRST)) return 'does not return what was stored';
  const [listed] = await Array.fromAsync(
    store.list(FOLDER, signal, { after: name.slice(0, -1), limit: 1 }),
  );
  return listed?.name === name ? undefined : 'does not list what was stored';
}
