/**
 * Runs `work`, and `undo` if it fails: for example, to close a file that the caller would have
 * received. The error from `work` is thrown even if `undo` fails too, as is likely on a broken disk.
 */
export async function undoOnError<T>(
  work: () => Promise<T>,
  undo: () => Promise<unknown>,
): Promise<T> {
  try {
    return await work();
  } catch (error) {
    await Promise.allSettled([undo()]);
    throw error;
  }
}
