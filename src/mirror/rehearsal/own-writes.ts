import { mkdir, rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { isRehearsing } from '../../checkpoint/opening.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { transferPolicyOf } from '../../download/transfer-policy.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { quote } from '../../etcd/wire/describe.ts';
import { readSavedChanges, type SaveOptions, saveChanges } from '../../old-source/save.ts';
import { type SaveOutcome, saveRehearsal } from '../../old-source/save-rehearsal.ts';
import { reverseConfig } from '../failback/reverse-options.ts';
import { UnsavedWrites } from '../writer/seeding/unsaved-writes.ts';
import { keyOf, type PromotedStandby } from './evidence.ts';

/*
 * Saves a snapshot of the standby, and its changes since clients could write, as a failback would.
 * A rehearsal has one folder. A repeated command keeps the copy there, because the first attempt may
 * have begun to discard the writes.
 */

/** Does not wait for the test's clients to stop. */
export async function saveForFailover(standby: PromotedStandby): Promise<SaveOutcome> {
  const options = await saveOptionsOf(standby);
  return (await readSavedChanges(options.folder)) ?? (await saveRehearsal(options, () => true));
}

/** Throws FAILBACK_UNSAVED_WRITES, and keeps no copy, if clients are still writing. */
export async function saveForUndo(standby: PromotedStandby): Promise<SaveOutcome> {
  const options = await saveOptionsOf(standby);
  const isRehearsal = isRehearsing(standby.checkpoint);
  const earlier = isRehearsal ? await readSavedChanges(options.folder) : undefined;
  if (earlier && (await findLaterWrite(standby, earlier)) === undefined) return earlier;
  try {
    await mkdir(standby.context.config.dataDir.path, { recursive: true, mode: 0o700 });
    const saved = await (isRehearsal ? saveRehearsal(options, () => false) : saveChanges(options));
    const key = await findLaterWrite(standby, 'unsaved' in saved ? options.from : saved);
    if (key === undefined) return saved;
    const text = `clients are still writing to the standby (${quote(key)}): stop them, and repeat the command`;
    throw new SyncerError('FAILBACK_UNSAVED_WRITES', text);
  } catch (error) {
    await rm(options.folder, { recursive: true, force: true });
    throw error;
  }
}

async function saveOptionsOf(standby: PromotedStandby): Promise<Omit<SaveOptions, 'promoted'>> {
  const { context, client, checkpoint, signal } = standby;
  const { dataDir } = context.config;
  const { revision } = await readHeader(client, keyOf(standby));
  const { kind, atMs, openMs, openRevision = 0 } = checkpoint.opening;
  const folder =
    kind === 'rehearsing'
      ? `${dataDir.failbackFolder(new Date(atMs))}-rehearsal`
      : dataDir.failbackFolder(new Date());
  return {
    config: reverseConfig(context.config),
    from: { client, name: 'the standby', revision },
    policy: transferPolicyOf(context),
    folder: resolve(folder),
    commonRevision: openMs === undefined ? revision : openRevision,
    signal,
  };
}

function findLaterWrite(
  { context, client, checkpoint: { clusterId } }: PromotedStandby,
  { revision: savedRevision }: { readonly revision: number },
): Promise<ByteString | undefined> {
  return new UnsavedWrites(client, keyFilterOf(context.config), {
    clusterId,
    savedRevision,
  }).find();
}
