import { type ByteString, prefixEnd } from '../../base/model/bytes.ts';
import { retry } from '../../base/util/retry.ts';
import { RehearsalMarker } from '../../checkpoint/rehearsal-marker.ts';
import { isRehearsing, seedingOf } from '../../checkpoint/stage.ts';
import type { Checkpoint, DiscardedWrites } from '../../checkpoint/types.ts';
import type { Permit } from '../../clusters/overwrite/gate.ts';
import { transition } from '../../clusters/overwrite/transition.ts';
import { encodePrimaryRecord, primaryKey } from '../../clusters/primary/record.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { writeDeleteOp, writeModCompare, writePutOp } from '../../etcd/wire/txn-encode.ts';
import type { SaveOutcome } from '../../old-source/save-rehearsal.ts';
import { dependsOnLoss } from '../../promotion/lost-writes.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import { refuseForKubernetes } from '../guards/refuse-kubernetes.ts';
import { isWholeCopy, startOfFullComparison } from '../writer/validate-checkpoint.ts';
import { copyToSource, recordOfUndo } from './announce-undo.ts';
import type { Baseline } from './baseline.ts';
import { Cleanup } from './cleanup.ts';
import {
  keyOf,
  type PromotedStandby,
  passGate,
  readEvidence,
  type StandbyEvidence,
} from './evidence.ts';
import { inspectDamage } from './inspect.ts';
import { localRehearsal } from './local-record.ts';
import { makeRoom } from './make-room.ts';
import { saveForFailover } from './own-writes.ts';
import { encodeRehearsal, type RehearsalRecord, readRehearsal, rehearsalKey } from './record.ts';

/** The `writer` of a checkpoint from the moment a promotion is taken back until it is acquired. */
export const UNDO_WRITER = 'undo';
const RETRY_MS = 2_000;

/**
 * The checkpoint from which replication continues, once it has compared the keys with its state.
 *
 * @param since limits that to the keys written after this revision
 */
export function withoutPromotion(
  checkpoint: Checkpoint,
  since?: number,
  discarded?: DiscardedWrites,
): Checkpoint {
  const progress = {
    ...startOfFullComparison(checkpoint),
    undo: true,
    discarded,
    since,
    ...(isRehearsing(checkpoint) && { rehearsed: true }),
  };
  return {
    ...checkpoint,
    writer: UNDO_WRITER,
    audited: undefined,
    ...(isRehearsing(checkpoint) && { hasBacklog: true }),
    stage: { ...seedingOf(checkpoint), kind: 'seeding', progress },
  };
}

/**
 * Returns the revision up to which the audit had verified a rehearsing standby. That proves nothing
 * if the checkpoint's key does not continue the audited one, as in a cluster rebuilt from a dump.
 */
export function verifiedRevision(
  found: Pick<StandbyEvidence, 'checkpoint' | 'modRevision' | 'version'>,
): number | undefined {
  const { audited } = found.checkpoint ?? {};
  if (!isRehearsing(found.checkpoint) || !audited?.revision || !isWholeCopy(found.checkpoint))
    return undefined;
  const continues = found.version > audited.version && found.modRevision > audited.revision;
  return continues ? audited.revision : undefined;
}

/**
 * Ends a rehearsal for a real failover, which waits neither for its clients nor for a backup to
 * succeed. It waits for a standby that is down, and throws if only the operator can help.
 * Returns undefined if the rehearsal had already ended.
 */
export async function discardRehearsal(
  standby: PromotedStandby,
  request?: PromotionRequest,
): Promise<SaveOutcome | undefined> {
  const { context, signal } = standby;
  const { logger } = context;
  let saved: SaveOutcome | undefined;
  const attempt = async (): Promise<void> => {
    if ((await readEvidence(standby)) === undefined) return;
    const { blocker } = await inspectDamage(standby);
    if (blocker !== undefined) throw blocker;
    if (request && !dependsOnLoss(request))
      await refuseForKubernetes(context, standby.client, request);
    saved ??= await saveForFailover(standby);
    // A failover does not wait for the test's clients, so their later writes need no save either.
    const save = { ...undoSaveOf(saved, standby.checkpoint), upTo: undefined };
    await new TakeBack(standby, await baselineOf(standby), save).replacePromotion();
    logger.warn(saved, "discarded the rehearsal's writes for a failover");
  };
  await retry(attempt, {
    logger,
    signal,
    what: 'end the rehearsal',
    maxDelayMs: RETRY_MS,
    isPermanent: ({ code }) => code !== 'DEST_UNREACHABLE',
  });
  return saved;
}

/** The writes that an undo has saved, or has reported as discarded without a copy. */
interface UndoSave extends DiscardedWrites {
  /** The save's folder, if the cleanup must add the users and roles that it removes. */
  readonly authFolder?: string | undefined;
}

/**
 * The save after a real promotion has a snapshot, and with it the users and roles. It may lack some
 * only if the undo has been interrupted since.
 */
export function undoSaveOf(
  saved: SaveOutcome,
  { stage }: PromotedStandby['checkpoint'],
  isResumed = false,
): UndoSave {
  if ('unsaved' in saved) return { after: stage.openRevision ?? 0 };
  const authFolder = stage.kind === 'rehearsing' || isResumed ? saved.folder : undefined;
  return { after: saved.common_revision, upTo: saved.revision, authFolder };
}

/** Returns what the standby had before its rehearsal. */
export async function baselineOf(standby: PromotedStandby): Promise<Baseline | undefined> {
  return (await findRecord(standby))?.auth;
}

/** Returns this rehearsal's record, from the data directory if the test has destroyed the key. */
async function findRecord(standby: PromotedStandby): Promise<RehearsalRecord | undefined> {
  const { atMs } = standby.checkpoint.stage;
  const stored = await readRehearsal(standby.client, keyOf(standby));
  if (stored?.started_ms === atMs) return stored;
  const local = await localRehearsal(standby.context.config.dataDir).read();
  return local?.record.started_ms === atMs ? local.record : undefined;
}

/** The checkpoint's key as it was before a cleanup, with the permit to replace it. */
type Cleaned = StandbyEvidence & {
  readonly checkpoint: Checkpoint;
  readonly permit: Permit<'undo'>;
};

/**
 * The steps after the save, which make the destination a standby again. Both are safe to repeat, and
 * throw PROMOTE_UNDER_WAY if the promotion has been replaced by another.
 */
export class TakeBack {
  readonly #cleanup: Cleanup;
  readonly #save: UndoSave;
  #standby: PromotedStandby;
  #cleaned: Promise<Cleaned | undefined> | undefined;

  constructor(standby: PromotedStandby, before: Baseline | undefined, save: UndoSave) {
    this.#standby = standby;
    this.#cleanup = new Cleanup(standby, before);
    this.#save = save;
  }

  /** Returns undefined if the promotion has already been taken back. */
  cleanUp(): Promise<Cleaned | undefined> {
    this.#cleaned ??= this.#makeRoom().then(() => this.#removeAdditions());
    return this.#cleaned;
  }

  /** Cleans up first, unless that has been done and the checkpoint has not changed since. */
  async replacePromotion(): Promise<void> {
    const { client, checkpoint } = this.#standby;
    const { authFolder: _, ...discarded } = this.#save;
    const key = keyOf(this.#standby);
    for (let found = await this.cleanUp(); found; found = await this.#removeAdditions()) {
      if ((await passGate(this.#standby)) === undefined) return;
      if (isRehearsing(checkpoint)) {
        await new RehearsalMarker(client, key).remove();
        // The marker was the second proof, and the test may still delete the checkpoint.
        this.#standby = { ...this.#standby, confirmedId: found.standbyId.toString(16) };
      }
      const next = withoutPromotion(found.checkpoint, verifiedRevision(found), discarded);
      const txn = new Writer(1024);
      writeModCompare(txn, key, found.modRevision);
      writePutOp(txn, key, transition(found.checkpoint, next, found.permit), 0n);
      if (await replaceRecords(this.#standby, txn)) return;
    }
  }

  async #makeRoom(): Promise<void> {
    await this.#standby.context.config.dataDir.ballast.release();
    if (isRehearsing(this.#standby.checkpoint)) await makeRoom(this.#standby);
  }

  async #removeAdditions(): Promise<Cleaned | undefined> {
    const standby = this.#standby;
    for (;;) {
      standby.signal.throwIfAborted();
      const found = await passGate(standby);
      if (found === undefined) return undefined;
      if (found.checkpoint !== undefined) {
        const askGate = async () => (await passGate(standby))?.permit;
        await this.#cleanup.carryOut(askGate, this.#save.authFolder);
        return { ...found, checkpoint: found.checkpoint };
      }
      // If this process dies after it has removed the marker, this key is the proof. The standby may
      // have been restored, which voids the audit.
      const restored = transition(undefined, { ...standby.checkpoint, audited: undefined });
      const txn = new Writer(1024);
      writeModCompare(txn, keyOf(standby), found.modRevision);
      writePutOp(txn, keyOf(standby), restored, 0n);
      await standby.client.txn(txn.finish());
    }
  }
}

/** Completes and sends the transaction that replaces the checkpoint. Returns false if its compare fails. */
async function replaceRecords(standby: PromotedStandby, txn: Writer): Promise<boolean> {
  const { context, client, checkpoint: planned } = standby;
  const key = keyOf(standby);
  // A later promotion must not finish this one's work on leases.
  const notes = `${key}/unbound/` as ByteString;
  writeDeleteOp(txn, notes, prefixEnd(notes) ?? notes);
  const { atMs: started_ms, kind } = planned.stage;
  if (kind === 'rehearsing') {
    const { failover_ms } = (await findRecord(standby)) ?? {};
    const ended = encodeRehearsal({ started_ms, failover_ms, ended_ms: Date.now() });
    writePutOp(txn, rehearsalKey(key), ended, 0n);
  }
  const primary = kind === 'promoted' ? await recordOfUndo(context, client, planned) : undefined;
  if (primary !== undefined) {
    const recordKey = primaryKey(context.config.checkpointPrefix, primary);
    writePutOp(txn, recordKey, encodePrimaryRecord(primary), 0n);
  }
  if (!(await client.txn(txn.finish())).succeeded) return false;
  if (primary !== undefined) await copyToSource(context, primary);
  return true;
}
