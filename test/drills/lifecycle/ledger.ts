import type { StoredKey } from './member.ts';

interface Write {
  /** Undefined unless the write was acknowledged. */
  revision?: number;
  /** Set if a failover followed: the last revision that it promised to keep. */
  keptUpTo?: number;
  /** It has been seen at the standby, so not even a failover may lose it. */
  isReplicated?: true;
  /** A promotion in mirror mode has changed its revision, and perhaps its version. */
  isRenumbered?: true;
}

/** Every write that a client has sent. Each has a key of its own, and is sent once. */
export class Ledger {
  readonly #writes = new Map<string, Write>();
  #sent = 0;
  acknowledged = 0;
  /** The keys that failovers have lost, and that a failback has yet to save. */
  readonly lost = new Set<string>();

  /** @param put writes the key, and returns the revision */
  async record(put: (key: string) => Promise<number>): Promise<string> {
    this.#sent += 1;
    const key = `/ledger/${this.#sent}`;
    const write: Write = {};
    this.#writes.set(key, write);
    write.revision = await put(key);
    this.acknowledged += 1;
    return key;
  }

  /** Allows the loss of the writes sent so far, if their revisions are above `revision`. */
  failOver(revision: number): void {
    for (const write of this.#writes.values()) write.keptUpTo ??= revision;
  }

  renumber(): void {
    for (const write of this.#writes.values()) write.isRenumbered = true;
  }

  /** Takes the keys of a standby. */
  markReplicated(keys: readonly StoredKey[]): void {
    for (const { key } of keys) {
      const write = this.#writes.get(String(key));
      if (write !== undefined) write.isReplicated = true;
    }
  }

  /** Returns the writes that have been seen at the standby, and are not among its keys now. */
  missingAtStandby(keys: readonly StoredKey[]): string[] {
    const stored = new Set(keys.map(({ key }) => String(key)));
    return [...this.#writes].flatMap(([key, { isReplicated }]) =>
      isReplicated && !stored.has(key) ? [key] : [],
    );
  }

  /** Returns what is wrong with the primary's keys. No write may be in flight. */
  audit(keys: readonly StoredKey[]): string[] {
    const stored = new Map(keys.map(each => [String(each.key), each]));
    const problems: string[] = [];
    for (const [key, { revision, keptUpTo = Infinity, isReplicated, isRenumbered }] of this
      .#writes) {
      const found = stored.get(key);
      if (found === undefined) {
        if (revision === undefined) continue;
        if (isReplicated || revision <= keptUpTo)
          problems.push(`${key}, acknowledged at revision ${revision}, is lost`);
        this.lost.add(key);
        this.#writes.delete(key);
      } else if (!isRenumbered && found.version !== '1') {
        problems.push(`${key} was applied ${found.version} times`);
      } else if (
        !isRenumbered &&
        revision !== undefined &&
        revision !== Number(found.mod_revision)
      ) {
        problems.push(
          `${key}, acknowledged at revision ${revision}, has revision ${found.mod_revision}`,
        );
      }
    }
    for (const write of this.#writes.values()) delete write.keptUpTo;
    return problems;
  }
}
