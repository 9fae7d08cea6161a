import { rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import { errorText, SyncerError, systemCode } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { makeDirectory } from '../../base/util/files.ts';
import { isRehearsing } from '../../checkpoint/stage.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { reverseConfig } from '../../config/reverse.ts';
import { transferPolicyOf } from '../../download/transfer-policy.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { quote } from '../../etcd/wire/describe.ts';
import { saveChanges } from '../../old-source/save.ts';
import {
  type RehearsalSaveOptions as Options,
  type SaveOutcome,
  saveRehearsal,
} from '../../old-source/save-rehearsal.ts';
import { UnsavedWrites } from '../writer/seeding/unsaved-writes.ts';
import { RehearsalCopies } from './copies.ts';
import { keyOf, type PromotedStandby, passGate, wasRestored } from './evidence.ts';

/* Saves the standby's changes since clients could write. */

/** Waits neither for the test's clients to stop, nor for a working disk. */
export async function saveForFailover(standby: PromotedStandby): Promise<SaveOutcome> {
  const options = await saveOptionsOf(standby);
  const copies = new RehearsalCopies(options.folder);
  try {
    const earlier = await copies.latest(standby.context.logger);
    return (
      earlier ??
      (await saveRehearsal({ ...options, folder: await copies.nextFolder() }, () => true))
    );
  } catch (error) {
    standby.signal.throwIfAborted();
    return { unsaved: errorText(error) };
  }
}

/** Throws FAILBACK_UNSAVED_WRITES, and keeps no new copy, if clients are still writing. */
export async function saveForUndo(standby: PromotedStandby): Promise<SaveOutcome> {
  const options = await saveOptionsOf(standby);
  if (!isRehearsing(standby.checkpoint)) return await saveAtRest(standby, options, saveChanges);
  const copies = new RehearsalCopies(options.folder);
  const earlier = await copies.latest(standby.context.logger);
  if (earlier !== undefined) {
    if ((await findLaterWrite(standby, earlier)) === undefined) return earlier;
    const text =
      "keeping an earlier attempt's copy, which may have writes that were discarded since";
    standby.context.logger.warn({ folder: earlier.folder }, text);
  }
  const next = { ...options, folder: await copies.nextFolder() };
  return await saveAtRest(standby, next, saveUnlessOvertaken);
}

/** A later attempt removes the unfinished copies of earlier ones, even if they are still running. */
async function saveUnlessOvertaken(options: Options): Promise<SaveOutcome> {
  try {
    return await saveRehearsal(options, () => false);
  } catch (cause) {
    if (systemCode(cause) !== 'ENOENT') throw cause;
    const text = 'a failover or another undo has overtaken this one: see `etcd-syncer status`';
    throw new SyncerError('PROMOTE_UNDER_WAY', text, { folder: options.folder }, { cause });
  }
}

async function saveAtRest(
  standby: PromotedStandby,
  options: Options,
  save: (options: Options) => Promise<SaveOutcome>,
): Promise<SaveOutcome> {
  const discard = async (error: unknown): Promise<never> => {
    await rm(options.folder, { recursive: true, force: true });
    throw error;
  };
  await makeDirectory(standby.context.config.dataDir.path);
  const saved = await save(options).catch(discard);
  const key = await findLaterWrite(standby, 'unsaved' in saved ? options.from : saved);
  // A failover that has overtaken this undo may rely on its copy.
  if (key === undefined || (await passGate(standby)) === undefined) return saved;
  const text = `clients are still writing to the standby (${quote(key)}): stop them, and repeat the command`;
  return await discard(new SyncerError('FAILBACK_UNSAVED_WRITES', text));
}

async function saveOptionsOf(standby: PromotedStandby): Promise<Options> {
  const { context, client, checkpoint, signal } = standby;
  const { dataDir } = context.config;
  const { revision } = await readHeader(client, keyOf(standby));
  const { kind, atMs, openMs, openRevision = 0 } = checkpoint.stage;
  const opened = openMs === undefined ? revision : openRevision;
  const folder =
    kind === 'rehearsing'
      ? `${dataDir.failbackFolder(new Date(atMs))}-rehearsal`
      : dataDir.failbackFolder(new Date());
  return {
    config: reverseConfig(context.config),
    from: { client, name: 'the standby', revision },
    policy: transferPolicyOf(context),
    folder: resolve(folder),
    commonRevision: (await wasRestored(standby)) ? 0 : opened,
    origin: {
      kind: kind === 'rehearsing' ? 'rehearsal' : 'failback',
      ...(context.config.source !== 'zookeeper' && {
        primary_id: checkpoint.clusterId.toString(16),
        primary_revision: checkpoint.revision,
      }),
    },
    isUnproven: standby.confirmedId !== undefined,
    signal,
  };
}

/** Returns a replicated key that a client has put after the revision, and that still exists. */
export async function findLaterWrite(
  standby: PromotedStandby,
  { revision: after }: { readonly revision: number },
): Promise<ByteString | undefined> {
  const { context, client, checkpoint } = standby;
  const filter = keyFilterOf(context.config);
  return await new UnsavedWrites(client, filter, {
    clusterId: checkpoint.clusterId,
    savedRevision: after,
  }).find();
}
