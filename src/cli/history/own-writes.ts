import { hash } from 'node:crypto';
import * as z from 'zod';
import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { isWrite, type KeyAction } from '../../history/undo/decide.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { CommandNote } from '../pair/command-note.ts';

const STORED = z.object({ writes: z.array(z.string()) });

/** The writes of the last `undo --apply` on this host. A history does not tell them from a client's. */
export class OwnWrites extends CommandNote<z.infer<typeof STORED>> {
  constructor(dataDir: DataDir, clusterId: bigint) {
    super(`last-undo-${clusterId.toString(16)}.json`, STORED, dataDir, process.env);
  }

  /** True if the plan writes a key that is still as that undo has left it. */
  async areIn(actions: readonly KeyAction[]): Promise<boolean> {
    const own = new Set((await this.read()).flatMap(({ writes }) => writes));
    return writesOf(actions).some(each => own.has(digestOf(each, each.modRevision)));
  }

  /** Only warns of a failure, because the keys have been written. */
  async store(actions: readonly KeyAction[], logger: Logger): Promise<void> {
    const writes = writesOf(actions).map(each =>
      digestOf(each, each.action === 'delete' ? 0 : each.modRevision),
    );
    if (writes.length === 0) return;
    await this.write({ writes }).catch((error: unknown) => {
      const text = 'could not record this undo, so a repetition with --since may take it back';
      logger.warn({ reason: errorText(error) }, text);
    });
  }
}

function writesOf(actions: readonly KeyAction[]): KeyAction[] {
  return actions.filter(({ action }) => isWrite(action));
}

/** A key's name may be a secret. A missing key has revision 0. */
function digestOf({ planned }: KeyAction, revision: number): string {
  return hash('sha256', `${revision} ${planned.key}`, 'base64').slice(0, 16);
}
