/** Keeps requesting items while the consumer works, or waits for something else. */
export async function* readAhead<T>(items: AsyncIterable<T>, depth = 2): AsyncGenerator<T> {
  const iterator = items[Symbol.asyncIterator]();
  const requested: Promise<IteratorResult<T>>[] = [];
  for (;;) {
    while (requested.length <= depth) {
      const next = iterator.next();
      // The consumer gets a failure when it reaches that item.
      next.catch(() => undefined);
      requested.push(next);
    }
    const { done, value } = await (requested.shift() as Promise<IteratorResult<T>>);
    if (done === true) return;
    yield value;
  }
}
