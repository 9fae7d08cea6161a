import { dirname, join, parse } from 'node:path';
import { SyncerError } from '../base/errors/errors.ts';
import { PACKAGED_CONFIG } from '../config/systemd.ts';
import { readCatalog } from '../history/archive/catalog.ts';
import { generateKeyPair, validateRecipients } from '../history/archive/format/keys.ts';
import { isBucket, openStore } from '../history/archive/stores/open-store.ts';
import { probeStore } from '../history/archive/stores/probe.ts';
import { refuseForeignArchive } from './archive-plan.ts';
import type { ArchiveFacts, SourceFacts } from './facts.ts';
import { exists, type NewFiles } from './new-files.ts';

/* Prepares an archive's store and its key. */

/** Tests the store, after creating it if it is a folder, and makes a key pair if one is needed. */
export async function prepareArchive(
  out: string,
  facts: SourceFacts,
  files: NewFiles,
): Promise<ArchiveFacts | undefined> {
  const { archive: url, archiveEndpoint, archiveRecipient, archiveUnencrypted } = facts.config;
  if (url === undefined) return undefined;
  await validateRecipients(archiveRecipient);
  if (!isBucket(url)) createFolder(url, files);
  const { signal } = new AbortController();
  using store = await openStore({ url, endpoint: archiveEndpoint });
  const { allowsDeletes } = await probeStore(store, signal);
  const newest = (await readCatalog(store, signal)).ends.at(-1);
  if (newest !== undefined) refuseForeignArchive(facts, newest);
  const needsKey = archiveRecipient.length === 0 && !archiveUnencrypted;
  const newKey = needsKey ? await writeKeyPair(out, files) : undefined;
  return { isContinued: newest !== undefined, allowsDeletes, newKey };
}

/** A missing parent is probably an unmounted volume. Creating it would put the archive on the host's own disk. */
function createFolder(folder: string, files: NewFiles): void {
  if (!exists(dirname(folder))) {
    const text = `${dirname(folder)} does not exist: mount or create it, or correct --archive`;
    throw new SyncerError('ARCHIVE_STORE', text);
  }
  files.makeFolder(folder);
}

async function writeKeyPair(out: string, files: NewFiles): Promise<ArchiveFacts['newKey']> {
  const name = out === PACKAGED_CONFIG ? 'archive-key.txt' : `${parse(out).name}.archive-key.txt`;
  const path = join(dirname(out), name);
  if (exists(path)) {
    const text = `${path} exists, and may be the only key of an archive: move it to a safe place, or use it again by passing the public key in it as --archive-recipient`;
    throw new SyncerError('CONFIG_FILE', text);
  }
  const { recipient, identityFile } = await generateKeyPair();
  files.write(path, identityFile);
  return { recipient, path };
}
