import { SyncerError } from '../base/errors/errors.ts';

export interface HistoryCheck {
  /**
   * True if the old source was restored or rebuilt, so that its revisions may now refer to other
   * writes.
   */
  readonly isRebuilt: boolean;
  readonly warnings: readonly string[];
}

/**
 * Finds out whether the old source was restored or rebuilt, which can keep its cluster ID. That does
 * not block a failback, which saves all of its data.
 *
 * @param verify the check with which `promote --undo` refuses such a source
 */
export async function checkOldHistory(verify: () => Promise<void>): Promise<HistoryCheck> {
  try {
    await verify();
    return { isRebuilt: false, warnings: [] };
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    const isRebuilt = error.code === 'SOURCE_HISTORY_DIVERGED';
    const warning = isRebuilt
      ? `the old primary has another history than the one that was replicated (${error.message}). Make sure that no other application uses it`
      : `could not check whether the old primary was restored or rebuilt: ${error.message}`;
    return { isRebuilt, warnings: [warning] };
  }
}
