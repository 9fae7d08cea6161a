import { Etcd3 } from 'etcd3';

/** Records the deletes under a prefix in the order that a watch reports them. */
export class Deletes {
  readonly keys: string[] = [];
  readonly #revisions: string[] = [];
  readonly #client: Etcd3;

  private constructor(client: Etcd3) {
    this.#client = client;
  }

  static async watch(endpoints: readonly string[], prefix: string): Promise<Deletes> {
    const client = new Etcd3({ hosts: [...endpoints] });
    const deletes = new Deletes(client);
    const watcher = await client.watch().prefix(prefix).create();
    watcher.on('delete', ({ key, mod_revision }) => {
      deletes.keys.push(key.toString());
      deletes.#revisions.push(mod_revision);
    });
    return deletes;
  }

  /**
   * Lists keys deleted in a different order than at `source`. Deletes in one transaction count as
   * simultaneous.
   */
  outOfOrder(source: Deletes): string[] {
    const positions = new Map(source.keys.map((key, position) => [key, position]));
    const found: string[] = [];
    let [highest, highestBefore] = [-1, -1];
    for (const [i, key] of this.keys.entries()) {
      if (this.#revisions[i] !== this.#revisions[i - 1]) highestBefore = highest;
      const position = positions.get(key);
      if (position === undefined) found.push(`${key} was not deleted at the source`);
      else if (position < highestBefore) found.push(key);
      else highest = Math.max(highest, position);
    }
    return found;
  }

  close(): void {
    this.#client.close();
  }
}
