import * as z from 'zod';
import { HEX_ID } from '../../base/util/stored-json.ts';
import { decodeCheckpoint, checkpointText } from '../../checkpoint/checkpoint.ts';
import { isRehearsing } from '../../checkpoint/stage.ts';
import type { RehearsalCheckpoint } from '../../checkpoint/types.ts';
import { AtomicFile, type FileFormat } from '../../storage/data-dir/atomic-file.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { INSTANCE, type InstanceIdentity } from '../ha/leader-key.ts';
import {
  decodeLearnerRecord,
  encodeLearnerRecord,
  type LearnerRecord,
} from '../ha/learner-record.ts';
import { encodeRehearsal, REHEARSAL_RECORD, type RehearsalRecord } from './record.ts';

const FORMAT = 1;

/**
 * A copy of etcd-syncer's keys at a rehearsing standby, whose clients may destroy them. It may be
 * stale, since another instance can end the rehearsal, so it never authorizes an overwrite by itself.
 */
export interface LocalRehearsal {
  readonly standbyId: bigint;
  readonly checkpoint: RehearsalCheckpoint;
  readonly record: RehearsalRecord;
  /** With --ha: the instance that was elected last. */
  readonly active?: InstanceIdentity | undefined;
  /** The instance that has the learner. It differs from `active` during a takeover. */
  readonly holder?: InstanceIdentity | undefined;
  /** The instance whose learner `holder` has replaced, until the standby records that. */
  readonly formerHolder?: InstanceIdentity | undefined;
  /** With --ha and --source=raft. */
  readonly learner?: LearnerRecord | undefined;
}

/** The keys' values are kept as text, in their own formats. */
const STORED = z.object({
  format: z.literal(FORMAT),
  standby_id: HEX_ID,
  checkpoint: z.string(),
  record: z.string(),
  active: INSTANCE.optional(),
  holder: INSTANCE.optional(),
  former_holder: INSTANCE.optional(),
  learner: z.string().optional(),
});

export const LOCAL_REHEARSAL_FORMAT: FileFormat<LocalRehearsal> = {
  parse(text) {
    const {
      standby_id: standbyId,
      active,
      holder,
      learner,
      ...stored
    } = STORED.parse(JSON.parse(text));
    const checkpoint = decodeCheckpoint(Buffer.from(stored.checkpoint));
    if (!isRehearsing(checkpoint)) throw new Error('its checkpoint records no rehearsal');
    return {
      standbyId,
      checkpoint,
      record: REHEARSAL_RECORD.parse(JSON.parse(stored.record)),
      active,
      holder,
      formerHolder: stored.former_holder,
      learner: learner ? decodeLearnerRecord(Buffer.from(learner), standbyId) : undefined,
    };
  },
  print({ standbyId, checkpoint, record, active, holder, formerHolder, learner }) {
    const textOf = (value: Uint8Array): string => Buffer.from(value).toString();
    return JSON.stringify({
      format: FORMAT,
      standby_id: standbyId.toString(16),
      checkpoint: checkpointText(checkpoint),
      record: textOf(encodeRehearsal(record)),
      active,
      holder,
      former_holder: formerHolder,
      learner: learner && textOf(encodeLearnerRecord(learner)),
    });
  },
};

export function localRehearsal(dataDir: DataDir): AtomicFile<LocalRehearsal> {
  return new AtomicFile(dataDir.mirrorRehearsal, LOCAL_REHEARSAL_FORMAT);
}
