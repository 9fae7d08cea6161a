import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import { errorText } from '../../base/errors/errors.ts';
import { SerialQueue } from '../../base/util/serial-queue.ts';
import { checkpointText, decodeCheckpoint } from '../../checkpoint/checkpoint.ts';
import { portable } from '../../checkpoint/copies.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { Context } from '../../config/context.ts';
import { AtomicFile, jsonFormat } from '../../storage/data-dir/atomic-file.ts';

/** The checkpoint is kept as text, in its own format. */
const FORMAT = jsonFormat<Checkpoint>(
  1,
  z
    .object({ checkpoint: z.string() })
    .transform(({ checkpoint }) => decodeCheckpoint(Buffer.from(checkpoint))),
  checkpoint => ({ checkpoint: checkpointText(checkpoint) }),
);

/**
 * Keeps in the data directory what the destination's checkpoint said last, because a failover of the
 * destination may lose that key. The file is not rewritten when only the position advances.
 *
 * No method rejects: without the file, replication stops after such a failover, and a promotion of a
 * standby that has lost its checkpoint goes by the options.
 */
export class LastCheckpoint {
  readonly #context: Pick<Context, 'config' | 'logger'>;
  readonly #queue = new SerialQueue();
  /** When the checkpoint in the file was known to be current, on the monotonic clock. */
  #asOfMs = 0;
  #isFailing = false;

  constructor(context: Pick<Context, 'config' | 'logger'>) {
    this.#context = context;
  }

  /** Returns undefined if the file is missing or unreadable, or belongs to another source. */
  async read(sourceId: bigint): Promise<Checkpoint | undefined> {
    const found = await this.#file.read().catch(this.#warn);
    return found?.clusterId === sourceId ? found : undefined;
  }

  /**
   * @param asOfMs when the request that has read the checkpoint was sent. A slow read must not replace
   *   what this process has written since.
   */
  async keep(checkpoint: Checkpoint, asOfMs = performance.now()): Promise<void> {
    await this.#queue.run(async () => {
      if (asOfMs < this.#asOfMs) return;
      this.#asOfMs = asOfMs;
      const next = portable(checkpoint);
      const known = await this.read(next.clusterId);
      if (known !== undefined && isDeepStrictEqual(withoutPosition(known), withoutPosition(next)))
        return;
      try {
        await this.#file.write(next);
        this.#isFailing = false;
      } catch (error) {
        this.#warn(error);
        // An outdated file could deny a promotion.
        await this.#file.remove().catch(this.#warn);
      }
    });
  }

  get #file(): AtomicFile<Checkpoint> {
    return new AtomicFile(this.#context.config.dataDir.lastCheckpoint, FORMAT);
  }

  readonly #warn = (error: unknown): undefined => {
    const text = 'could not keep a copy of the checkpoint in the data directory';
    if (!this.#isFailing) this.#context.logger.warn({ reason: errorText(error) }, text);
    this.#isFailing = true;
  };
}

function withoutPosition(checkpoint: Checkpoint): string {
  return checkpointText({ ...checkpoint, index: 0, term: 0, revision: 0, known: undefined });
}
