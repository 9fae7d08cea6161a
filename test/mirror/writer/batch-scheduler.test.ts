import { expect, test } from 'vitest';
import { utf8ToByteString } from '../../../src/base/model/bytes.ts';
import { txnLimits } from '../../../src/config/txn-limits.ts';
import { BatchScheduler } from '../../../src/mirror/writer/batch-scheduler.ts';
import { EntryQueue } from '../../../src/mirror/writer/entry-queue.ts';

const LIMITS = txnLimits(128, 1_572_864);

test.each([
  { when: 'under steady load', waiting: 150, hasMore: false, planned: 150 },
  { when: 'while more entries are coming', waiting: 150, hasMore: true, planned: 1 },
  { when: 'at the end of a backlog', waiting: LIMITS.batchOps, hasMore: false, planned: 1 },
])(
  'measures the round trip with $planned of $waiting entries $when',
  ({ waiting, hasMore, planned }) => {
    const scheduler = new BatchScheduler(new EntryQueue(), { waitMs: 0, isProbeDue: true }, LIMITS);
    for (let index = 1; index <= waiting; index += 1) {
      const key = utf8ToByteString(`k${index}`);
      const effects = [{ kind: 'put', key, value: Buffer.from('v'), lease: 0n } as const];
      scheduler.add({ position: { index, term: 1 }, revision: index, effects }, hasMore);
    }
    expect(scheduler.plan()).toMatchObject({ batch: { entries: planned } });
  },
);
