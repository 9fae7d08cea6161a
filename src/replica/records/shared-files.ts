import { basename } from 'node:path';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { removeFile } from '../../base/util/files.ts';
import { AtomicFile, TEXT_FORMAT } from '../../storage/data-dir/atomic-file.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { endedIn, lastTermIn } from './leader-record.ts';

/** The contents of the shared files by name; null for a file that does not exist. */
export type SharedFiles = Readonly<Record<string, string | null>>;

/**
 * The small files that passive instances copy from the active one. They are stored in this order,
 * so that a marker is on disk before the record that it overrides is deleted.
 */
function sharedFilesOf(dataDir: DataDir): readonly AtomicFile<string>[] {
  const { sourceDiverged, standbyDiverged, standbyDiffers, standbyPromoted, standby } = dataDir;
  const markers = [sourceDiverged, standbyDiverged, standbyDiffers, standbyPromoted].map(
    ({ path }) => path,
  );
  return [...markers, dataDir.standbyRejected.path, dataDir.promotionFacts, standby].map(
    path => new AtomicFile(path, TEXT_FORMAT),
  );
}

/**
 * Throws DATA_DIR.
 *
 * @param withRecord false to leave out the leader's record, unless a divergence has invalidated it
 */
export async function readSharedFiles(dataDir: DataDir, withRecord: boolean): Promise<SharedFiles> {
  const read = async (file: AtomicFile<string>): Promise<[string, string | null]> => [
    basename(file.path),
    (await file.read()) ?? null,
  ];
  const isRecordShared = withRecord || (await dataDir.standbyDiverged.read()) !== undefined;
  const files = sharedFilesOf(dataDir).filter(
    ({ path }) => isRecordShared || path !== dataDir.standby,
  );
  return Object.fromEntries(await Promise.all(files.map(read)));
}

/**
 * Stores the files durably, and ignores any name that is not a shared file's. Only the leader's
 * record is ever deleted: an active instance with a new data directory just lacks the others.
 * Throws DATA_DIR.
 *
 * @param mayDropPromotion asked before a record with a promotion is replaced by one without. A
 *   marked promotion can be finished only with its record.
 */
export async function storeSharedFiles(
  dataDir: DataDir,
  files: SharedFiles,
  mayDropPromotion: () => Promise<boolean>,
): Promise<void> {
  for (const file of sharedFilesOf(dataDir)) {
    const text = files[basename(file.path)];
    if (text === undefined) continue;
    const isRecord = file.path === dataDir.standby;
    if (isRecord && (await keepsRecord(await file.read(), text, mayDropPromotion))) continue;
    if (text !== null) await file.writeIfChanged(text);
    if (text !== null || !isRecord) continue;
    await removeFile(file.path).catch((cause: unknown) => {
      const message = `could not delete ${file.path}: ${errorText(cause)}`;
      throw new SyncerError('DATA_DIR', message, {}, { cause });
    });
  }
}

/** The sender may not know that this instance has continued its promotion. */
async function keepsRecord(
  own: string | undefined,
  received: string | null,
  mayDropPromotion: () => Promise<boolean>,
): Promise<boolean> {
  const [ownEnd, receivedEnd] = [endedIn(own), endedIn(received)];
  if (ownEnd === undefined) return false;
  if (received === null || receivedEnd === undefined) return !(await mayDropPromotion());
  return ownEnd === receivedEnd && lastTermIn(own) > lastTermIn(received);
}
