import * as z from 'zod';
import { errorText } from '../../base/errors/errors.ts';
import { SerialQueue } from '../../base/util/serial-queue.ts';
import { NATURAL } from '../../base/util/stored-json.ts';
import type { Context } from '../../config/context.ts';
import { AtomicFile, jsonFormat } from '../../storage/data-dir/atomic-file.ts';

/*
 * The highest epoch that the service has read or written. If both clusters have only lower ones, a
 * record was lost. A promotion that cannot read the record also needs it, to choose a higher epoch
 * even if the host's clock is behind.
 */

type Host = Pick<Context, 'config' | 'logger'>;

const STORED = z.object({ epoch: NATURAL });

/** A promotion and the status probe may raise the epoch at the same time. */
const updates = new SerialQueue();

/** Returns 0 if none is known. */
export async function readHighestEpoch(context: Host): Promise<number> {
  try {
    return (await fileOf(context).read()) ?? 0;
  } catch (error) {
    context.logger.warn({ reason: errorText(error) }, 'taking the next epoch from the clock');
    return 0;
  }
}

export async function raiseHighestEpoch(context: Host, epoch: number): Promise<void> {
  await updates.run(async () => {
    if (epoch > (await readHighestEpoch(context))) await fileOf(context).write(epoch);
  });
}

/**
 * Stores the epoch of a promotion before clients switch. If the promoted cluster is erased before the
 * record has been read, an older one must not pass for the latest. A failure does not stop a failover.
 */
export async function storePromotedEpoch(context: Host, epoch: number): Promise<void> {
  try {
    await raiseHighestEpoch(context, epoch);
  } catch (error) {
    context.logger.warn({ reason: errorText(error) }, "could not store the promotion's epoch");
  }
}

/** Reverts `storePromotedEpoch` for a record that was never written, and so has not been lost. Never rejects. */
export async function withdrawEpoch(context: Host, epoch: number, before: number): Promise<void> {
  try {
    await updates.run(async () => {
      if (epoch === (await readHighestEpoch(context))) await fileOf(context).write(before);
    });
  } catch (error) {
    context.logger.warn({ reason: errorText(error) }, "could not withdraw the promotion's epoch");
  }
}

function fileOf({ config }: Host): AtomicFile<number> {
  const schema = STORED.transform(({ epoch }) => epoch);
  return new AtomicFile(
    config.dataDir.highestEpoch,
    jsonFormat(1, schema, epoch => ({ epoch })),
  );
}
