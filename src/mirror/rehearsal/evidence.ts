import * as z from 'zod';
import { SyncerError } from '../../base/errors/errors.ts';
import {
  type ByteString,
  EMPTY_BYTES,
  fromByteString,
  utf8ToByteString,
} from '../../base/model/bytes.ts';
import { decodeJson } from '../../base/util/stored-json.ts';
import {
  checkpointKey,
  STANDBY_ONLY_FORMAT_VERSION,
  tryDecodeCheckpoint,
} from '../../checkpoint/checkpoint.ts';
import { RehearsalMarker } from '../../checkpoint/rehearsal-marker.ts';
import { refuseReplacedDestination } from '../../checkpoint/replaced-destination.ts';
import { isOpened, isRehearsing, promotionRecordOf } from '../../checkpoint/stage.ts';
import type {
  Checkpoint,
  OpenedCheckpoint,
  PromotionRecord,
  RehearsalCheckpoint,
} from '../../checkpoint/types.ts';
import { sameClusterError } from '../../clusters/messages.ts';
import type { UndoEvidence } from '../../clusters/overwrite/evidence.ts';
import { findObjection, type Permit, requirePermit } from '../../clusters/overwrite/gate.ts';
import { PrimaryStore } from '../../clusters/primary/store.ts';
import type { Context } from '../../config/context.ts';
import { refuseOtherId } from '../../promotion/standby-id.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { toId, toNumber } from '../../etcd/client/int64.ts';
import { localRehearsal } from './local-record.ts';
import { isRolledBack } from './standby-keys.ts';

const STANDBY_ONLY = z.object({ format: z.literal(STANDBY_ONLY_FORMAT_VERSION) });
/** What an operator puts into the checkpoint's key to promote without etcd-syncer. */
export const MANUAL_PROMOTION = 'promoted manually';

/** A standby that was promoted, in earnest or for a rehearsal. */
export interface PromotedStandby {
  readonly context: Context;
  readonly client: EtcdClient;
  /** A rehearsal's may be the copy in the data directory, which proves nothing. */
  readonly checkpoint: OpenedCheckpoint;
  /** The standby's cluster ID in hex, if the operator has given it in place of a proof. */
  readonly confirmedId?: string | undefined;
  readonly signal: AbortSignal;
}

/** The checkpoint's key, which a test may have deleted or overwritten. */
interface CheckpointKey {
  readonly standbyId: bigint;
  readonly checkpoint: Checkpoint | undefined;
  /** 0 if the key does not exist. */
  readonly modRevision: number;
  readonly version: number;
  /** True if the value is no checkpoint, but still the record of a real promotion. */
  readonly isSealed: boolean;
}

export type StandbyEvidence = CheckpointKey & {
  readonly evidence: UndoEvidence;
  /** The ID at the start of the rehearsal, if another cluster has taken the standby's place. */
  readonly formerId?: bigint | undefined;
};

export function keyOf({ context, checkpoint }: PromotedStandby): ByteString {
  return checkpointKey(utf8ToByteString(context.config.checkpointPrefix), checkpoint.clusterId);
}

/** Returns the checkpoint of a rehearsal in progress, from the data directory if the standby has none. */
export async function findRehearsal(
  { config }: Context,
  client: EtcdClient,
  sourceId: bigint,
): Promise<RehearsalCheckpoint | undefined> {
  const key = checkpointKey(utf8ToByteString(config.checkpointPrefix), sourceId);
  const local = await localRehearsal(config.dataDir).read();
  const { checkpoint, isSealed } = await readKey(client, key, local?.checkpoint);
  if (checkpoint !== undefined || isSealed)
    return isRehearsing(checkpoint) ? checkpoint : undefined;
  return local?.checkpoint;
}

/** Returns undefined if the promotion has been taken back. */
export async function readEvidence(standby: PromotedStandby): Promise<StandbyEvidence | undefined> {
  const { context, client } = standby;
  const { stage: promotionRecord, clusterId } = standby.checkpoint;
  const found = await readKey(client, keyOf(standby), standby.checkpoint);
  const undo = {
    kind: 'undo',
    clusterId: found.standbyId,
    undoes: promotionRecord.kind === 'rehearsing' ? 'rehearsal' : 'promotion',
  } as const;
  if (found.checkpoint !== undefined) {
    const stored = promotionRecordOf(found.checkpoint);
    return (
      stored && {
        ...found,
        evidence: { ...undo, recordedPromotion: compare(stored, promotionRecord) },
      }
    );
  }
  if (found.isSealed)
    return { ...found, evidence: { ...undo, recordedPromotion: 'other-promotion' } };
  const formerId = await findFormerId(standby, found.standbyId);
  const roles = { primary: found.standbyId, standby: clusterId };
  const [byLease, record] = await Promise.all([
    new RehearsalMarker(client, keyOf(standby)).compare(promotionRecord.atMs),
    new PrimaryStore(client, context.config.checkpointPrefix, roles).read(),
  ]);
  const isPrimary = record?.primary === found.standbyId && !record.isAtStandby;
  // A copy of the standby has its marker too, and may have clients of its own.
  const proof = formerId === undefined ? byLease : undefined;
  return { ...found, formerId, evidence: { ...undo, recordedPromotion: proof, isPrimary } };
}

/** A test may restore the standby under a new ID. Throws if the cluster cannot be such a replacement. */
async function findFormerId(
  { context, client, checkpoint }: PromotedStandby,
  standbyId: bigint,
): Promise<bigint | undefined> {
  const local = isRehearsing(checkpoint)
    ? await localRehearsal(context.config.dataDir).read()
    : undefined;
  if (local === undefined) refuseReplacedDestination(client, standbyId);
  if (local === undefined || local.standbyId === standbyId) return undefined;
  if (standbyId === checkpoint.clusterId) throw sameClusterError(standbyId);
  return local.standbyId;
}

/** True if the standby's revisions do not continue those at which it was opened, as after a restore. */
export async function wasRestored(standby: PromotedStandby): Promise<boolean> {
  const { revision } = await readHeader(standby.client, keyOf(standby));
  const { openRevision = 0 } = standby.checkpoint.stage;
  return revision < openRevision || (await readEvidence(standby))?.formerId !== undefined;
}

export function describeReplacement({ formerId, standbyId }: StandbyEvidence): string | undefined {
  if (formerId === undefined) return undefined;
  return `the rehearsal began at cluster ${formerId.toString(16)}, but the standby's endpoints now lead to cluster ${standbyId.toString(16)}`;
}

/** Like `readEvidence`, but throws PROMOTE_UNDER_WAY unless the standby may be overwritten. */
export async function passGate(
  standby: PromotedStandby,
): Promise<(StandbyEvidence & { readonly permit: Permit<'undo'> }) | undefined> {
  const found = await readEvidence(standby);
  if (found === undefined) return undefined;
  const refusal = refusalOf(found, standby.confirmedId);
  if (refusal !== undefined) throw refusal;
  const isConfirmed = standby.confirmedId !== undefined;
  return { ...found, permit: requirePermit(found.evidence, 'PROMOTE_UNDER_WAY', isConfirmed) };
}

export function refusalOf(
  found: StandbyEvidence,
  confirmedId: string | undefined,
): SyncerError | undefined {
  const { evidence, standbyId } = found;
  const id = standbyId.toString(16);
  const objection = findObjection(evidence, confirmedId === id);
  if (objection === undefined) return refuseOtherId(standbyId, confirmedId);
  const text =
    objection.kind === 'unproven' && evidence.undoes === 'rehearsal'
      ? `${describeReplacement(found) ?? objection.reason}: if only the test has used it, add --cluster-id=${id} to the undo or the failover`
      : objection.reason;
  return new SyncerError('PROMOTE_UNDER_WAY', text);
}

function compare(
  stored: PromotionRecord,
  expected: PromotionRecord,
): UndoEvidence['recordedPromotion'] {
  if (stored.atMs === expected.atMs && stored.kind === expected.kind) return 'same';
  return stored.kind === 'rehearsing' ? 'other-rehearsal' : 'other-promotion';
}

async function readKey(
  client: EtcdClient,
  key: ByteString,
  known: Checkpoint | undefined,
): Promise<CheckpointKey> {
  const { header, kvs } = await client.range({ key: fromByteString(key) });
  const value = Buffer.from(kvs[0]?.value ?? EMPTY_BYTES);
  let checkpoint = tryDecodeCheckpoint(value);
  if (checkpoint !== undefined && isRehearsing(known)) {
    const isMarked = !isOpened(checkpoint) && (await new RehearsalMarker(client, key).exists());
    if (checkpoint.clusterId !== known.clusterId || isRolledBack(checkpoint, known, isMarked))
      checkpoint = undefined;
  }
  return {
    standbyId: toId(header?.cluster_id),
    checkpoint,
    modRevision: toNumber(kvs[0]?.mod_revision),
    version: toNumber(kvs[0]?.version),
    isSealed: decodeJson(STANDBY_ONLY, value) !== undefined || value.includes(MANUAL_PROMOTION),
  };
}
