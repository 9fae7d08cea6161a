/** Describes how a process exited, or returns undefined while it is running. */
export type CrashCheck = () => string | undefined;

const checks = new Set<CrashCheck>();

/**
 * Makes waits fail if the process exits. Returns a function that stops the monitoring; call it
 * before stopping the process on purpose.
 */
export function monitorForCrash(check: CrashCheck): () => void {
  checks.add(check);
  return () => checks.delete(check);
}

/** Throws if a monitored process has exited, since waiting for it is then pointless. */
export function throwIfCrashed(): void {
  for (const check of checks) {
    const text = check();
    if (text !== undefined) throw new Error(text);
  }
}
