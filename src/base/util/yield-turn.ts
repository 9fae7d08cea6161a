/** Yields to the event loop, so that pending timers and I/O callbacks can run. */
export function yieldTurn(): Promise<void> {
  return new Promise(resolve => setImmediate(resolve));
}
