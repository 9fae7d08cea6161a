import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { DataDir } from './data-dir.ts';

/**
 * Records that a learner was removed permanently. Otherwise a supervisor that restarts etcd-syncer
 * with --join would add a new one. Throws DATA_DIR.
 */
export async function recordLeft({ leftLearners }: DataDir, memberId: bigint): Promise<void> {
  try {
    await leftLearners.add(memberId);
  } catch (cause) {
    const text = `the learner was removed, but that could not be recorded, so \`run --join\` will add a new one: ${errorText(cause)}`;
    throw new SyncerError('DATA_DIR', text, {}, { cause });
  }
}

/** Throws SEAT_LEFT if `leave` removed this learner permanently. */
export async function refuseIfLeft({ leftLearners }: DataDir, memberId: bigint): Promise<void> {
  if (!(await leftLearners.has(memberId))) return;
  const path = leftLearners.pathOf(memberId);
  const text = `learner ${memberId.toString(16)} was removed by \`leave\`: to add a new one, delete ${path}`;
  throw new SyncerError('SEAT_LEFT', text);
}
