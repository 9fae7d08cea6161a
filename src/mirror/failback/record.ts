import * as z from 'zod';
import { HEX_ID, NATURAL } from '../../base/util/stored-json.ts';
import { AtomicFile, jsonFormat } from '../../storage/data-dir/atomic-file.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';

const RECORD = z.object({
  step: z.enum(['saving', 'permitting', 'reversing', 'seeding']),
  started_ms: NATURAL,
  /** A command takes no lock, and may still be running, so the service resumes only its own save. */
  by_service: z.boolean(),
  old_id: HEX_ID,
  promoted_id: HEX_ID,
  /** Identifies the promotion that this failback follows. */
  promoted_ms: NATURAL,
  /** The old source's revision when the operator confirmed the plan. */
  revision: NATURAL,
  /** As the operator gave it. */
  common_revision: NATURAL.optional(),
  /** Names the folder of the latest save. */
  save_ms: NATURAL.optional(),
});

/** An unfinished failback. It only says where to resume: the checkpoints decide what is permitted. */
export type FailbackRecord = Readonly<z.output<typeof RECORD>>;
export type FailbackStep = FailbackRecord['step'];

export function failbackFile(dataDir: DataDir): AtomicFile<FailbackRecord> {
  return new AtomicFile(dataDir.mirrorFailback, jsonFormat(1, RECORD));
}
