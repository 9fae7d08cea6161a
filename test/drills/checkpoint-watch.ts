import type { IKeyValue } from 'etcd3';
import { until } from '../kit/until.ts';
import { within } from '../kit/within.ts';
import { closeWatch, type OpenWatch, openWatch } from './open-watch.ts';

const PREFIX = '__etcd_syncer__/';
const READ_MS = 15_000;

/** One write of the checkpoint, in the destination's order. */
export interface SeenCheckpoint {
  readonly index: number;
  readonly writer: string;
  /** The key's version after this write. */
  readonly version: number;
  readonly atMs: number;
}

/**
 * Records every write of the checkpoint at the destination. It watches from revision 1 with the
 * etcd3 client, so it also sees writes that polling would miss.
 */
export class CheckpointWatch {
  readonly seen: SeenCheckpoint[] = [];
  readonly #watch: OpenWatch;
  readonly #failures: string[] = [];

  private constructor(watch: OpenWatch) {
    this.#watch = watch;
    const { watcher } = watch;
    watcher.on('put', keyValue => this.#record(keyValue));
    watcher.on('delete', ({ key }) => {
      if (!isHaKey(key)) this.#failures.push('the checkpoint was deleted');
    });
    watcher.on('error', error => this.#failures.push(`the watch failed: ${error.message}`));
  }

  static async start(
    endpoints: readonly string[],
    auth?: { readonly username: string; readonly password: string },
  ): Promise<CheckpointWatch> {
    const watch = await openWatch(endpoints, auth, builder =>
      builder.prefix(PREFIX).startRevision('1'),
    );
    return new CheckpointWatch(watch);
  }

  /** Waits until the watch has delivered the destination's current checkpoint. */
  async complete(): Promise<void> {
    let version = 0;
    await until(async () => {
      const newest = this.#watch.client.getAll().prefix(PREFIX).sort('Key', 'Ascend').exec();
      const { kvs } = await within(READ_MS, newest);
      version = Number(kvs[0]?.version ?? 0);
      return true;
    }, 'the checkpoint');
    await until(
      () => (this.seen.at(-1)?.version ?? 0) >= version,
      `the watch to deliver version ${version} of the checkpoint`,
    );
  }

  /** The number of processes that wrote a checkpoint. */
  get writers(): number {
    return new Set(this.seen.map(({ writer }) => writer)).size;
  }

  /**
   * Lists violations: the index went backwards, a write was missed, or an instance wrote after its
   * successor.
   */
  faults(): string[] {
    const found = [...this.#failures];
    const superseded = new Set<string>();
    let before: SeenCheckpoint | undefined;
    for (const now of this.seen) {
      if (now.version !== (before?.version ?? 0) + 1) {
        found.push(`version ${now.version} after ${before?.version ?? 0}`);
      }
      if (before !== undefined && now.index < before.index) {
        found.push(`index ${now.index} after ${before.index}`);
      }
      if (before !== undefined && now.writer !== before.writer) superseded.add(before.writer);
      if (superseded.has(now.writer))
        found.push(`writer ${now.writer} at ${now.index} after another`);
      before = now;
    }
    return found;
  }

  /** The longest gap between two observed writes, in seconds. */
  longestPause(): number {
    let longest = 0;
    for (const [i, { atMs }] of this.seen.entries()) {
      longest = Math.max(longest, atMs - (this.seen[i - 1]?.atMs ?? atMs));
    }
    return longest / 1_000;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await closeWatch(this.#watch);
  }

  #record({ key, value, version }: IKeyValue): void {
    if (isHaKey(key)) return;
    const fields = JSON.parse(value.toString()) as { index?: unknown; writer?: unknown };
    if (typeof fields.index !== 'number' || typeof fields.writer !== 'string') {
      this.#failures.push(`${key.toString()} is not a checkpoint: ${value.toString()}`);
      return;
    }
    this.seen.push({
      index: fields.index,
      writer: fields.writer,
      version: Number(version),
      atMs: performance.now(),
    });
  }
}

/**
 * Whether this is one of the HA keys stored next to the checkpoint: the active instance, the
 * previous one, or the shared learner.
 */
function isHaKey(key: Buffer): boolean {
  return key.toString().slice(PREFIX.length).includes('/');
}
