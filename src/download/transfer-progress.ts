import { Meter } from '../base/tasks.ts';
import type { Progress } from '../status/phase.ts';

/** Counts a snapshot's uncompressed bytes, or its keys, for `bootstrap` in the status. */
export class TransferProgress extends Meter {
  get current(): Progress & { readonly step: 'saving' } {
    const { done, total, seconds, isStalled } = this;
    const counts = { done, total, writes: 0, seconds };
    return { step: 'saving', index: 0, ...counts, ...(isStalled && { stalled: true }) };
  }
}
