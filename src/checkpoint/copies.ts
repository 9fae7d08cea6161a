import { type ByteString, utf8ToByteString } from '../base/model/bytes.ts';
import { promotionRecordOf, REPLICATING } from './stage.ts';
import type { Checkpoint } from './types.ts';

/*
 * A "copier" is a mirror into a cluster that has a standby. A replica's standby gets the copier's
 * keys like any others. A mirror replicates nothing under its checkpoint prefix, so it keeps copies
 * of them below its own checkpoint. A copy says what the copier owns. Its position is a few seconds
 * old, so the copier cannot continue from it.
 */

export const DEFAULT_CHECKPOINT_PREFIX = '__etcd_syncer__/';
/** Follows a checkpoint's key in that of its learner record. "seat" is the released name. */
export const LEARNER_SUFFIX = '/seat';

const COPY_KEY = /([0-9a-f]{1,16})\/copiers\/([0-9a-f]+)\.[^/]*(\/seat)?$/;

/** Returns the prefixes under which a pair looks for the keys of others. */
export function sharedPrefixesOf(checkpointPrefix: string): readonly ByteString[] {
  const own = checkpointPrefix.startsWith(DEFAULT_CHECKPOINT_PREFIX) ? [] : [checkpointPrefix];
  return [DEFAULT_CHECKPOINT_PREFIX, ...own].map(utf8ToByteString);
}

export function copiesPrefix(checkpointKey: ByteString): ByteString {
  return `${checkpointKey}/copiers/` as ByteString;
}

/** One source can have several copiers, each with its own prefixes. */
export function copierIdOf({ clusterId, policy: { filter = '' } }: Checkpoint): string {
  return `${clusterId.toString(16)}.${filter}`;
}

export function copyKey(checkpointKey: ByteString, copied: Checkpoint): ByteString {
  return (copiesPrefix(checkpointKey) + copierIdOf(copied)) as ByteString;
}

/** Returns the cluster from which this key's checkpoint was copied, or undefined if it is no such copy. */
export function originOfCopy(key: string): bigint | undefined {
  const [, origin, , learnerSuffix] = COPY_KEY.exec(key) ?? [];
  return origin === undefined || learnerSuffix ? undefined : BigInt(`0x${origin}`);
}

/** Returns the ID of the copier's source in hex, or undefined if this is not the key of a copy. */
export function sourceOfCopy(key: string): string | undefined {
  return COPY_KEY.exec(key)?.[2];
}

/** Removes what is true only at the cluster where the checkpoint was written. */
export function portable(checkpoint: Checkpoint): Checkpoint {
  const promotionRecord = promotionRecordOf(checkpoint);
  return {
    ...checkpoint,
    writer: '',
    partsDone: 0,
    isChangingAuth: undefined,
    audited: undefined,
    stage: promotionRecord
      ? { ...promotionRecord, openRevision: undefined, interrupted: undefined }
      : REPLICATING,
  };
}
