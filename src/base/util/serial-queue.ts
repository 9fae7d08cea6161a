/** Runs asynchronous tasks one at a time, in the order in which they were added. */
export class SerialQueue {
  #last: Promise<unknown> = Promise.resolve();

  /** Settles as the task does. A failed task does not affect later ones. */
  run<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#last.then(task);
    // The caller gets the error.
    this.#last = result.catch(() => undefined);
    return result;
  }

  /** Waits for the tasks added so far. Never rejects. */
  async idle(): Promise<void> {
    await this.#last;
  }
}
