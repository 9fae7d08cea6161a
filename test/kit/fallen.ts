/** Describes how a process exited, or returns undefined while it is running. */
export type Fall = () => string | undefined;

const watched = new Set<Fall>();

/**
 * Makes waits fail if the process exits. Returns a function that stops the monitoring; call it
 * before stopping the process on purpose.
 */
export function watchOver(fall: Fall): () => void {
  watched.add(fall);
  return () => watched.delete(fall);
}

/** Throws if a monitored process has exited, since waiting for it is then pointless. */
export function throwIfFallen(): void {
  for (const fall of watched) {
    const text = fall();
    if (text !== undefined) throw new Error(text);
  }
}
