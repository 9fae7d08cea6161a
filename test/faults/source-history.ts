import { createHash } from 'node:crypto';
import type { IKeyValue, IWatchResponse } from 'etcd3';
import { closeWatch, openWatch } from '../drills/open-watch.ts';
import { until } from '../kit/until.ts';

const CHECKPOINTS = '__etcd_syncer__/';
const DIGEST_BYTES = 12;

export interface Login {
  readonly username: string;
  readonly password: string;
}

/** An order-independent hash of a cluster's contents at one revision. */
export class StateHash {
  #sum = 0n;

  get value(): string {
    return this.#sum.toString(16);
  }

  /** Adds a key, or removes one that was added. With XOR, both are the same operation. */
  toggle(key: Buffer, value: Buffer, lease: string): void {
    const hash = createHash('sha256').update(`${key.length} ${lease} `).update(key).update(value);
    this.#sum ^= BigInt(`0x${hash.digest('hex').slice(0, 2 * DIGEST_BYTES)}`);
  }

  static of(keys: readonly Pick<IKeyValue, 'key' | 'value' | 'lease'>[]): StateHash {
    const hash = new StateHash();
    for (const { key, value, lease } of keys) {
      if (!isSyncerKey(key)) hash.toggle(key, value, lease);
    }
    return hash;
  }
}

/** Whether this is one of etcd-syncer's own keys. */
export function isSyncerKey(key: Buffer): boolean {
  return key.toString('latin1').startsWith(CHECKPOINTS);
}

interface StoredKey {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly lease: string;
}

/**
 * The source's state after every revision, rebuilt by watching from the first one. It maps a state
 * seen at the destination to source revisions. The source must not be compacted.
 */
export class SourceHistory {
  readonly #revisions = new Map<string, number[]>();
  readonly #keys = new Map<string, StoredKey>();
  readonly #hash = new StateHash();
  #last = 1;

  constructor() {
    this.#revisions.set(this.#hash.value, [1]);
  }

  /**
   * Extends the history.
   * @param through the source's latest revision
   */
  async extend(
    endpoints: readonly string[],
    auth: Login | undefined,
    through: number,
  ): Promise<void> {
    const from = String(this.#last + 1);
    const watch = await openWatch(endpoints, auth, builder =>
      builder.prefix('').startRevision(from),
    );
    const { watcher } = watch;
    let failure: Error | undefined;
    try {
      watcher.on('data', response => this.#applyEvents(response));
      watcher.on('error', error => {
        failure = error;
      });
      await until(
        () => failure !== undefined || this.#last >= through,
        `the source's history up to revision ${through}`,
      );
    } finally {
      await closeWatch(watch);
    }
    if (failure !== undefined) throw failure;
  }

  get revisions(): number {
    return this.#last;
  }

  /**
   * The first revision at or after `least` at which the source had this state, or undefined if
   * there is none.
   */
  revisionOf(state: string, least: number): number | undefined {
    return this.#revisions.get(state)?.find(revision => revision >= least);
  }

  /** Whether the source ever had this state. */
  knows(state: string): boolean {
    return this.#revisions.has(state);
  }

  #applyEvents({ events }: IWatchResponse): void {
    for (const [i, { type, kv }] of events.entries()) {
      const id = kv.key.toString('latin1');
      const before = this.#keys.get(id);
      if (before !== undefined) this.#hash.toggle(before.key, before.value, before.lease);
      this.#keys.delete(id);
      if (type === 'Put') {
        this.#keys.set(id, kv);
        this.#hash.toggle(kv.key, kv.value, kv.lease);
      }
      const revision = Number(kv.mod_revision);
      // All events of a revision arrive together, and a delete carries the revision that made it.
      if (Number(events[i + 1]?.kv.mod_revision) !== revision) this.#recordRevision(revision);
    }
  }

  #recordRevision(revision: number): void {
    const known = this.#revisions.get(this.#hash.value);
    if (known === undefined) this.#revisions.set(this.#hash.value, [revision]);
    else known.push(revision);
    this.#last = revision;
  }
}
