import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { DataDir } from './data-dir.ts';

/**
 * Notes that a seat was given up for good: a supervisor that starts us again with --join would have a new one added. Errors:
 * DATA_DIR.
 */
export async function noteLeft({ seatsLeft }: DataDir, memberId: bigint): Promise<void> {
  try {
    await seatsLeft.add(memberId);
  } catch (cause) {
    const text = `the seat is given up, but \`run --join\` takes a new one: ${errorText(cause)}`;
    throw new SyncerError('DATA_DIR', text, {}, { cause });
  }
}

/** Refuses to go on after the last seat of the data directory was given up for good. Errors: SEAT_LEFT, DATA_DIR. */
export async function refuseLeft({ seatsLeft }: DataDir, memberId: bigint): Promise<void> {
  if (!(await seatsLeft.has(memberId))) return;
  const path = seatsLeft.pathOf(memberId);
  const text = `\`leave\` has given up the seat ${memberId.toString(16)}: to take a new one, remove ${path}`;
  throw new SyncerError('SEAT_LEFT', text);
}
