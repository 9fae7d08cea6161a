import { errorText } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { startRepeating } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import { confirmationCommand, type PrimaryRecord } from '../../clusters/primary/record.ts';
import { PrimaryStore } from '../../clusters/primary/store.ts';
import type { Context } from '../../config/context.ts';
import { liftWriteFence } from '../../etcd/client/write-fence.ts';

const POLL_MS = 20;

/**
 * Writes an undo's primary record to the source, from which the standby receives it. It waits for a
 * source that is down, until a failover makes the record pointless.
 */
export async function announceUndo(
  context: Context,
  record: PrimaryRecord,
  undo: { readonly isFailoverRequested: () => boolean; readonly halt: AbortSignal },
): Promise<void> {
  const { config, logger } = context;
  const overtaken = new AbortController();
  const signal = AbortSignal.any([undo.halt, overtaken.signal]);
  await using _ = startRepeating(
    async () => undo.isFailoverRequested() && overtaken.abort(),
    POLL_MS,
  );
  try {
    using client = await sourceCluster(context).connect({ clusterId: record.primary });
    const store = new PrimaryStore(client, config.checkpointPrefix, record);
    // Another instance may have raised the fence while the undo was running.
    const announce = (): Promise<unknown> =>
      liftWriteFence(client).then(() => store.raiseTo(record));
    await retry(() => orAborted(announce(), signal), {
      logger,
      signal,
      what: 'write the primary record',
      isPermanent: ({ code }) => code !== 'SOURCE_UNREACHABLE',
    });
  } catch (error) {
    undo.halt.throwIfAborted();
    if (overtaken.signal.aborted) return;
    const text = `could not write the primary record: fix the cause, and run \`${confirmationCommand(record)}\``;
    logger.error({ reason: errorText(error) }, text);
  }
}
