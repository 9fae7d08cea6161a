/** Disposes of its resources in reverse order. Node.js 20 has no AsyncDisposableStack. */
export class Resources implements AsyncDisposable {
  readonly #items: (Disposable | AsyncDisposable)[] = [];

  use<T extends Disposable | AsyncDisposable>(item: T): T {
    this.#items.push(item);
    return item;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const item of this.#items.splice(0).reverse()) {
      await using _disposed = item;
    }
  }
}
