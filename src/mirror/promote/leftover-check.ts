import { errorText } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { withTimeout } from '../../base/util/pause.ts';
import { readCheckpoint } from '../../checkpoint/checkpoint.ts';
import { describeLeftovers } from '../../server/status/fields/cleanup-status.ts';
import { ForeignWrites } from '../audit/foreign-writes.ts';
import { type LeftoverOptions, Leftovers } from '../audit/leftovers.ts';
import { readMarks } from '../audit/marks.ts';

/* A promotion looks for a test's leftovers itself, because the audit does not run without the source. */

/** Clients may be waiting. */
export const SEARCH_TIMEOUT_MS = 2_000;
export const UNKNOWN_LEFTOVERS =
  "the standby may have keys, users or roles that a rehearsal's test has left";

/** Returns a warning, if one is due. Never rejects. */
export async function checkLeftovers(options: LeftoverOptions): Promise<string | undefined> {
  const { client, checkpointKey } = options;
  const signal = withTimeout(options.signal, SEARCH_TIMEOUT_MS);
  let leftovers: Leftovers | undefined;
  const search = async (): Promise<void> => {
    const { checkpoint } = await readCheckpoint(client, checkpointKey);
    if (checkpoint === undefined || checkpoint.opening || checkpoint.seeding) return;
    leftovers = await Leftovers.open({ ...options, signal }, checkpoint);
    if (leftovers === undefined) return;
    if (checkpoint.audited && !leftovers.needsScan) {
      using writes = new ForeignWrites(client, leftovers.prefixes);
      const [{ current }, add] = [await readMarks(options), leftovers.add.bind(leftovers)];
      if (!(await writes.between(checkpoint.audited, current, add, signal)))
        leftovers.needsScan = true;
    }
    await leftovers.update();
  };
  try {
    await orAborted(search(), signal);
    return leftovers?.status && describeLeftovers(leftovers.status);
  } catch (error) {
    // The promotion itself reports a standby that does not respond at all.
    return leftovers && `${UNKNOWN_LEFTOVERS} (the search did not finish: ${errorText(error)})`;
  }
}
