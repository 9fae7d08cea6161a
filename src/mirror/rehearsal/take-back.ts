import { mkdir, rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import { errorText } from '../../base/errors/errors.ts';
import { type ByteString, prefixEnd, utf8ToByteString } from '../../base/model/bytes.ts';
import { checkpointKey, encodeCheckpoint, readCheckpoint } from '../../checkpoint/checkpoint.ts';
import type { Checkpoint, OpenedCheckpoint } from '../../checkpoint/types.ts';
import { readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import { guardOverwrite } from '../../clusters/overwrite/guard.ts';
import { encodePrimaryRecord, primaryKey } from '../../clusters/primary/record.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { transferPolicyOf } from '../../download/transfer-policy.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { writeDeleteOp, writePutOp, writeVersionCompare } from '../../etcd/wire/txn-encode.ts';
import { type SavedChanges, saveChanges } from '../../old-source/save.ts';
import { reverseConfig } from '../failback/reverse-options.ts';
import { ownershipOf } from '../writer/ownership.ts';
import { fullComparisonMark } from '../writer/validate-checkpoint.ts';
import { copyToSource, recordOfUndo } from './announce-undo.ts';
import {
  type AuthNames,
  encodeRehearsal,
  readAuthNames,
  readRehearsal,
  rehearsalKey,
} from './record.ts';

/** The `writer` of a checkpoint from the moment a promotion is taken back until it is claimed. */
export const UNDO_WRITER = 'undo';
const NO_NAMES: AuthNames = { users: [], roles: [] };

/** A standby that was promoted, in earnest or for a rehearsal. */
export interface PromotedStandby {
  readonly context: Context;
  readonly client: EtcdClient;
  readonly checkpoint: OpenedCheckpoint;
  readonly signal: AbortSignal;
}

/** The checkpoint from which replication continues, once it has compared all keys with its state. */
export function withoutPromotion(checkpoint: Checkpoint): Checkpoint {
  const { opening: _, audited: __, ...rest } = checkpoint;
  return {
    ...rest,
    writer: UNDO_WRITER,
    seeding: { ...fullComparisonMark(checkpoint), undo: true },
  };
}

/** Ends a rehearsal for a real failover, which waits neither for its clients nor for a backup to succeed. */
export async function discardRehearsal(standby: PromotedStandby): Promise<void> {
  const { context, signal } = standby;
  const { logger } = context;
  try {
    const { folder, changes } = await saveOwnWrites(standby);
    logger.warn({ folder, changes }, "saved the rehearsal's writes, which a failover discards");
  } catch (error) {
    signal.throwIfAborted();
    logger.warn({ reason: errorText(error) }, "could not save the rehearsal's writes");
  }
  await takeBack(standby, await findAddedNames(standby, await namesBeforeRehearsal(standby)));
}

/** Saves a snapshot of the standby, and its changes since clients could write, as a failback would. */
export async function saveOwnWrites(standby: PromotedStandby): Promise<SavedChanges> {
  const { context, client, checkpoint, signal } = standby;
  const { dataDir, checkpointPrefix } = context.config;
  const { revision } = await readHeader(client, utf8ToByteString(checkpointPrefix));
  const { openMs, openRevision = 0 } = checkpoint.opening;
  await mkdir(dataDir.path, { recursive: true, mode: 0o700 });
  const folder = resolve(dataDir.failbackFolder(new Date()));
  try {
    return await saveChanges({
      config: reverseConfig(context.config),
      from: { client, name: 'the standby', revision },
      policy: transferPolicyOf(context),
      folder,
      commonRevision: openMs === undefined ? revision : openRevision,
      signal,
    });
  } catch (error) {
    await rm(folder, { recursive: true, force: true });
    throw error;
  }
}

/** Returns undefined unless the standby is in a rehearsal that has recorded them. */
export async function namesBeforeRehearsal(
  standby: PromotedStandby,
): Promise<AuthNames | undefined> {
  const record = await readRehearsal(standby.client, keyOf(standby));
  return record?.started_ms === standby.checkpoint.opening.atMs ? record.auth : undefined;
}

/**
 * Returns the users and roles that the standby's clients have added, which a comparison would keep
 * as foreign. At a shared destination they may be another tenant's, so there are none.
 */
export async function findAddedNames(
  { context: { config }, client, checkpoint }: PromotedStandby,
  known: AuthNames | undefined,
): Promise<AuthNames> {
  const isSoleWriter = ownershipOf(keyFilterOf(config), checkpoint).leases;
  if (known === undefined || !isSoleWriter || config.auth === 'skip') return NO_NAMES;
  const { checkpoints } = await readClusterCheckpoints(client, config.checkpointPrefix);
  if (checkpoints.length > 1) return NO_NAMES;
  const kept = ['root', config.destUser?.split(':')[0] ?? '', ...config.destKeepUsers];
  const keptUsers = new Set([...known.users, ...kept.map(utf8ToByteString)]);
  const keptRoles = new Set([...known.roles, 'root']);
  const { users, roles } = await readAuthNames(client);
  for (const user of users.filter(name => keptUsers.has(name) && !known.users.includes(name)))
    for (const role of (await client.userRoles(user)) ?? []) keptRoles.add(role);
  return {
    users: users.filter(name => !keptUsers.has(name)),
    roles: roles.filter(name => !keptRoles.has(name)),
  };
}

/**
 * Makes the destination a standby again. Safe to repeat. Throws PROMOTE_UNDER_WAY if its promotion
 * has been replaced by another.
 */
export async function takeBack(standby: PromotedStandby, added: AuthNames): Promise<void> {
  const { client, checkpoint: planned } = standby;
  const key = keyOf(standby);
  if ((await readIfPromoted(standby)) === undefined) return;
  for (const name of added.users) await deleteNamed(client, 'UserDelete', name);
  for (const name of added.roles) await deleteNamed(client, 'RoleDelete', name);
  for (;;) {
    const found = await readIfPromoted(standby);
    if (found === undefined) return;
    const { checkpoint, version } = found;
    const txn = new Writer(1024);
    writeVersionCompare(txn, key, version);
    writePutOp(txn, key, encodeCheckpoint(withoutPromotion(checkpoint)), 0n);
    // A later promotion must not finish this one's work on leases.
    const notes = `${key}/unbound/` as ByteString;
    writeDeleteOp(txn, notes, prefixEnd(notes) ?? notes);
    const { atMs: started_ms, kind } = planned.opening;
    const isRehearsal = kind === 'rehearsing';
    if (isRehearsal) {
      const record = await readRehearsal(client, key);
      const failover_ms = record?.started_ms === started_ms ? record.failover_ms : undefined;
      const ended = encodeRehearsal({ started_ms, failover_ms, ended_ms: Date.now() });
      writePutOp(txn, rehearsalKey(key), ended, 0n);
    }
    const { context } = standby;
    const primary = isRehearsal ? undefined : await recordOfUndo(context, client, planned);
    if (primary !== undefined) {
      const recordKey = primaryKey(context.config.checkpointPrefix, primary);
      writePutOp(txn, recordKey, encodePrimaryRecord(primary), 0n);
    }
    if ((await client.txn(txn.finish())).succeeded)
      return primary && (await copyToSource(context, primary));
  }
}

/** Passes the guard, and returns the checkpoint that did; undefined if it has no promotion any more. */
async function readIfPromoted(
  standby: PromotedStandby,
): Promise<{ checkpoint: Checkpoint; version: number } | undefined> {
  const { atMs, kind } = standby.checkpoint.opening;
  const { checkpoint, version } = await readCheckpoint(standby.client, keyOf(standby));
  const found = checkpoint?.opening;
  if (checkpoint !== undefined && found === undefined) return undefined;
  const isSame = found?.atMs === atMs && found.kind === kind;
  const other = found?.kind === 'rehearsing' ? 'other-rehearsal' : 'other-promotion';
  guardOverwrite(
    { kind: 'undo', isRehearsal: kind === 'rehearsing', mark: found && (isSame ? 'same' : other) },
    'PROMOTE_UNDER_WAY',
  );
  return checkpoint && { checkpoint, version };
}

async function deleteNamed(client: EtcdClient, method: string, name: ByteString): Promise<void> {
  try {
    await client.auth(method, new Writer().byteStringField(1, name).finish());
  } catch (error) {
    if (!isEtcdError(error, 'name not found')) throw error;
  }
}

function keyOf({ context, checkpoint }: PromotedStandby): ByteString {
  return checkpointKey(utf8ToByteString(context.config.checkpointPrefix), checkpoint.clusterId);
}
