import { printable } from '../../base/util/printable.ts';
import { UNDO_PATHS } from '../../server/operations/api.ts';
import {
  describeAttempts,
  describeLeftovers,
  type WriteHoldStatus,
} from '../../status/cleanup-status.ts';
import type { Flags } from '../options/command-options.ts';
import { refuseKitFile } from '../options/kit-file.ts';
import { postAndWait } from '../service/long-request.ts';
import { openOperationServer } from '../service/operation-server.ts';
import { adviseStart, readService } from '../service/running-service.ts';
import { printChange, type Reported } from '../terminal/change.ts';
import { preferPlainLog } from '../terminal/command-io.ts';
import { confirm } from '../terminal/confirm.ts';
import { print } from '../terminal/print.ts';

/** A client that was rejected this recently is probably still running. */
const RUNNING_SECONDS = 30;

/** `rehearse --confirm-cleanup`: the operator's word that a rehearsal's test is over. */
export async function confirmCleanup(flags: Flags): Promise<Reported> {
  refuseKitFile(flags.config);
  preferPlainLog(flags);
  await using server = await openOperationServer(flags, 'undo').catch(adviseStart);
  const { replica, audit } = (await readService(flags)) ?? server.status;
  const hold = replica?.write_hold;
  if (hold?.rejected_seconds !== undefined) {
    warn(describeAttempts(hold));
    if (hold.rejected_seconds < RUNNING_SECONDS)
      await confirm('Has that client stopped, or may it write to the primary?', flags);
  }
  const result = (await postAndWait(server.client, UNDO_PATHS.confirm)) as { confirmed: boolean };
  if (result.confirmed && audit?.leftovers) warn(describeLeftovers(audit.leftovers));
  return printChange(flags, { ...result, changed: result.confirmed }, () => [
    result.confirmed ? `Confirmed. ${describeEffect(hold)}` : 'There is nothing to confirm.',
  ]);
}

function describeEffect(hold: WriteHoldStatus | undefined): string {
  if (hold === undefined)
    return 'The standby is no longer searched for anything that the test has left.';
  return hold.suspends_forwarding
    ? "The standby's clients can write to the primary again."
    : 'The rehearsal no longer holds back a switchover or --forward-writes.';
}

function warn(text: string): void {
  print(process.stderr, [`Warning: ${printable(text)}.`]);
}
