import { SyncerError } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause } from '../../base/util/pause.ts';
import type { OpenOfflineSource } from '../source-api/source.ts';
import { type OfflineOptions, OfflinePipeline } from './offline-pipeline.ts';

const POLL_MS = 50;

/**
 * Ends a rehearsal's undo from the data directory alone, as a failover would: replaces the test's
 * writes, and applies the backlog. A `resync` would discard that backlog without a save.
 *
 * No status describes this work, and a failover has to wait for it. So if keys wait for the operator,
 * this throws AUTH_HELD instead of waiting too.
 */
export async function finishUndoOffline(
  options: OfflineOptions,
  openOffline: OpenOfflineSource,
  signal: AbortSignal,
): Promise<void> {
  const onWaiting = ({ code, message }: SyncerError): never => {
    throw new SyncerError(code, `the end of the rehearsal cannot be finished: ${message}`);
  };
  const pipeline = await OfflinePipeline.open({ ...options, onWaiting }, openOffline);
  const until = AbortSignal.any([signal, pipeline.failed]);
  try {
    await orAborted(pipeline.start(), until);
    do await pause(POLL_MS, until);
    while (!pipeline.isDrained);
    await orAborted(pipeline.freeze(), until);
  } finally {
    await pipeline.close();
  }
}
