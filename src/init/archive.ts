import { dirname, join, parse } from 'node:path';
import { SyncerError } from '../base/errors/errors.ts';
import { isDryRun } from '../base/util/dry-run.ts';
import type { Config } from '../config/options.ts';
import { PACKAGED_CONFIG } from '../config/systemd.ts';
import { readCatalog } from '../history/archive/catalog.ts';
import {
  fingerprintOf,
  generateKeyPair,
  readIdentities,
  validateRecipients,
} from '../history/archive/format/keys.ts';
import { isBucket, openStore } from '../history/archive/stores/open-store.ts';
import { probeStore } from '../history/archive/stores/probe.ts';
import { refuseForeignArchive } from './archive-plan.ts';
import type { ArchiveFacts, SourceFacts } from './facts.ts';
import { exists, type NewFiles, readIfExists } from './new-files.ts';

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
  const { allowsDeletes } = isDryRun() ? { allowsDeletes: true } : await probeStore(store, signal);
  // A dry run has not created the folder.
  const isThere = isBucket(url) || exists(url);
  const newest = isThere ? (await readCatalog(store, signal)).ends.at(-1) : undefined;
  if (newest !== undefined) refuseForeignArchive(facts, newest);
  const needsKey = archiveRecipient.length === 0 && !archiveUnencrypted;
  const newKey = needsKey ? await writeKeyPair(out, files) : undefined;
  return { isContinued: newest !== undefined, allowsDeletes, newKey };
}

/** For a configuration that exists. Its `preflight` tests the store. */
export async function recallArchive(out: string, config: Config): Promise<ArchiveFacts> {
  const key = await findKey(out);
  const isUsed = key !== undefined && config.archiveRecipient.includes(key.recipient);
  return { isContinued: false, allowsDeletes: true, newKey: isUsed ? key : undefined };
}

/** A missing parent is probably an unmounted volume. Creating it would put the archive on the host's own disk. */
function createFolder(folder: string, files: NewFiles): void {
  if (!exists(dirname(folder))) {
    const text = `${dirname(folder)} does not exist: mount or create it, or correct --archive`;
    throw new SyncerError('ARCHIVE_STORE', text);
  }
  files.makeFolder(folder);
}

/** Uses the key that an interrupted `init` has left, which is never replaced. */
async function writeKeyPair(out: string, files: NewFiles): Promise<ArchiveFacts['newKey']> {
  const path = keyFileOf(out);
  if (!readIfExists(path)) files.write(path, (await generateKeyPair()).identityFile);
  const key = await findKey(out);
  if (key !== undefined) return key;
  const text = `${path} exists, and may be the only key of an archive: move it to a safe place, or use it again by passing its public key as --archive-recipient`;
  throw new SyncerError('CONFIG_FILE', text);
}

/** Returns the key pair that `init` has made, unless it was moved away. */
async function findKey(out: string): Promise<ArchiveFacts['newKey']> {
  const path = keyFileOf(out);
  const recipient = /^# public key: (\S+)$/m.exec(readIfExists(path) ?? '')?.[1];
  if (recipient === undefined) return undefined;
  const identities = await readIdentities(path);
  const isComplete = identities.some(({ fingerprint }) => fingerprint === fingerprintOf(recipient));
  return isComplete ? { recipient, path } : undefined;
}

function keyFileOf(out: string): string {
  const name = out === PACKAGED_CONFIG ? 'archive-key.txt' : `${parse(out).name}.archive-key.txt`;
  return join(dirname(out), name);
}
