import {
  type ByteString,
  EMPTY_BYTES,
  fromByteString,
  utf8ToByteString,
} from '../../base/model/bytes.ts';
import { decodeJson } from '../../base/util/stored-json.ts';
import { isSuccessor } from '../../base/util/successor-id.ts';
import { checkpointKey, tryDecodeCheckpoint } from '../../checkpoint/checkpoint.ts';
import { RehearsalMarker } from '../../checkpoint/rehearsal-marker.ts';
import { isOpened, isRehearsing } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toId } from '../../etcd/client/int64.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import {
  writeCreateCompare,
  writeDeleteOp,
  writePutOp,
  writeValueCompare,
} from '../../etcd/wire/txn-encode.ts';
import {
  type InstanceIdentity,
  lastLeaderKey,
  leaderKey,
  learnerRecordKey,
  tryDecodeInstance,
} from '../ha/leader-key.ts';
import {
  encodeLearnerRecord,
  type LearnerRecord,
  tryDecodeLearnerRecord,
} from '../ha/learner-record.ts';
import type { LocalRehearsal } from './local-record.ts';
import { REHEARSAL_RECORD, type RehearsalRecord, rehearsalKey } from './record.ts';

/** etcd-syncer's keys at the standby. Each is undefined if it is missing or malformed. */
export interface FoundKeys {
  readonly standbyId: bigint;
  readonly checkpoint?: Checkpoint | undefined;
  /** True if a rehearsal's marker exists although the checkpoint has no promotion record. */
  readonly isMarked?: boolean | undefined;
  readonly record?: RehearsalRecord | undefined;
  readonly active?: InstanceIdentity | undefined;
  readonly learner?: LearnerRecord | undefined;
}

/**
 * Returns the rehearsal that is in progress, if any. Only a valid checkpoint that is no older than
 * the rehearsal's ends it. Anything else may be the work of a test.
 */
export function reconcile(
  known: LocalRehearsal | undefined,
  found: FoundKeys,
): LocalRehearsal | undefined {
  const { standbyId, checkpoint } = found;
  const active = found.active ?? known?.active;
  const isAhead = supersedes(known?.learner, found.learner);
  const learner = isAhead ? known?.learner : found.learner;
  const holder = [active, known?.holder].find(each => each?.id === learner?.instanceId);
  const election = {
    active,
    learner,
    holder,
    formerHolder: isAhead ? known?.formerHolder : undefined,
  };
  if (checkpoint === undefined) return known && { ...known, ...election };
  if (known !== undefined && isRolledBack(checkpoint, known.checkpoint, found.isMarked))
    return known;
  if (!isRehearsing(checkpoint)) return undefined;
  const started_ms = checkpoint.stage.atMs;
  const record = [found.record, known?.record].find(each => each?.started_ms === started_ms);
  return { standbyId, checkpoint, record: record ?? { started_ms }, ...election };
}

/** True if `other` is missing, or names a learner that `record`'s has replaced without an election. */
export function supersedes(
  record: LearnerRecord | undefined,
  other: LearnerRecord | undefined,
): boolean {
  return other === undefined || isSuccessor(record?.memberId, other.memberId);
}

/** True if a test has put back a checkpoint from before the rehearsal, as from a dump of all keys. */
export function isRolledBack(found: Checkpoint, known: Checkpoint, isMarked = false): boolean {
  const isComparable =
    found.policy.history === known.policy.history && found.source === known.source;
  if (!isComparable || found.stage.kind === 'promoted') return false;
  return found.index < known.index || (found.index === known.index && isMarked);
}

/** Reads one pair's keys at a standby whose clients may have done anything to them. */
export class StandbyKeys {
  readonly #client: EtcdClient;
  readonly #sourceId: bigint;
  readonly #keys: Readonly<Record<'checkpoint' | 'leader' | 'learner', ByteString>>;

  constructor(client: EtcdClient, checkpointPrefix: string, sourceId: bigint) {
    const prefix = utf8ToByteString(checkpointPrefix);
    this.#client = client;
    this.#sourceId = sourceId;
    this.#keys = {
      checkpoint: checkpointKey(prefix, sourceId),
      leader: leaderKey(prefix, sourceId),
      learner: learnerRecordKey(prefix, sourceId),
    };
  }

  async read(isHa: boolean): Promise<FoundKeys> {
    const keys = this.#keys;
    const { header, kvs } = await this.#client.range({ key: fromByteString(keys.checkpoint) });
    const standbyId = toId(header?.cluster_id);
    const checkpoint = tryDecodeCheckpoint(kvs[0]?.value ?? EMPTY_BYTES);
    const others = [
      rehearsalKey(keys.checkpoint),
      ...(isHa ? [lastLeaderKey(keys.leader), keys.learner] : []),
    ];
    const [record, active, learner] = await Promise.all(others.map(key => this.#get(key)));
    return {
      standbyId,
      checkpoint: checkpoint?.clusterId === this.#sourceId ? checkpoint : undefined,
      isMarked:
        checkpoint &&
        !isOpened(checkpoint) &&
        (await new RehearsalMarker(this.#client, keys.checkpoint).exists()),
      record: record && decodeJson(REHEARSAL_RECORD, record),
      active: active && tryDecodeInstance(active),
      learner: learner && tryDecodeLearnerRecord(learner, standbyId),
    };
  }

  /** Deletes the leader keys if they are malformed, since no instance could be elected again. */
  async clearMalformedLeader(): Promise<void> {
    for (const key of [lastLeaderKey(this.#keys.leader), this.#keys.leader]) {
      const value = await this.#get(key);
      if (value === undefined || tryDecodeInstance(value) !== undefined) continue;
      const txn = ifUnchanged(key, value);
      writeDeleteOp(txn, key, `${key}\0` as ByteString);
      await this.#client.txn(txn.finish());
    }
  }

  /** Puts the record back unless there is a current one. Without it, a takeover cannot free the learner's slot. */
  async restoreLearner(record: LearnerRecord): Promise<void> {
    const key = this.#keys.learner;
    const value = await this.#get(key);
    if (!supersedes(record, value && tryDecodeLearnerRecord(value, record.destination))) return;
    const txn = ifUnchanged(key, value);
    // The learner may have acknowledged more entries since it was offered.
    writePutOp(txn, key, encodeLearnerRecord({ ...record, handOver: undefined }), 0n);
    await this.#client.txn(txn.finish());
  }

  async #get(key: ByteString): Promise<Uint8Array | undefined> {
    const [found] = (await this.#client.range({ key: fromByteString(key) })).kvs;
    return found && (found.value?.length ? found.value : EMPTY_BYTES);
  }
}

function ifUnchanged(key: ByteString, value: Uint8Array | undefined): Writer {
  const txn = new Writer(1024);
  if (value === undefined) writeCreateCompare(txn, key, 0);
  else writeValueCompare(txn, key, value);
  return txn;
}
