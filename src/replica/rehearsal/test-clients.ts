import { errorText } from '../../base/errors/errors.ts';
import { FROM_KEY } from '../../base/model/ranges.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause, withTimeout } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import { CONFIRM_CLEANUP } from '../../status/cleanup-status.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { openStandbyClient } from '../observe/standby-client.ts';
import type { PromotionToUndo } from '../records/undo-record.ts';

const SAMPLE_MS = 500;
const TIMEOUT_MS = 3_000;

/** Returns the warnings about the test's clients for the plan of a rehearsal's undo. Never rejects. */
export async function warnOfTestClients(
  context: Context,
  { openRevision }: PromotionToUndo,
  stopped: AbortSignal,
): Promise<string[]> {
  const signal = withTimeout(stopped, TIMEOUT_MS);
  const writes = await orAborted(describeWrites(context, openRevision, signal), signal).catch(
    (error: unknown) => `clients may still be writing to the standby (${errorText(error)})`,
  );
  return [
    writes !== undefined && `${writes}: make sure that the test's clients are stopped`,
    context.config.forwardWrites && `forwarding will stay off until you run ${CONFIRM_CLEANUP}`,
  ].filter(text => text !== false);
}

async function describeWrites(
  context: Context,
  openRevision: number,
  signal: AbortSignal,
): Promise<string | undefined> {
  using standby = await openStandbyClient(context);
  const { revision } = await readHeader(standby.client, FROM_KEY);
  if (revision <= openRevision) return undefined;
  await pause(SAMPLE_MS, signal);
  return (await readHeader(standby.client, FROM_KEY)).revision > revision
    ? 'the standby is still receiving writes'
    : 'the standby has received writes during the rehearsal';
}
