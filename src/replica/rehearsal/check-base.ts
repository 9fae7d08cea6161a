import { errorText } from '../../base/errors/errors.ts';
import { digestOf, readKeysAt } from '../../clusters/majority/key-reads.ts';
import { newestWrites, readsOf } from '../../clusters/majority/newest-keys.ts';
import { type Answer, failedRead, no, noEvidence, YES } from '../../clusters/overwrite/answer.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';

/**
 * Compares the last writes of a base that the history has computed with the source. An entry that was
 * wrongly accepted or refused has shifted their revisions. Never rejects.
 */
export async function matchesSource(
  base: SnapshotFile,
  source: Pick<EtcdClient, 'readRanges'>,
): Promise<Answer> {
  const { revision } = base.meta;
  try {
    const rows = await newestWrites(base);
    if (rows.length === 0) return noEvidence('the base has no write after its compaction');
    const answer = await readKeysAt(source, rows.flatMap(readsOf), 0);
    if (answer === 'compacted') return noEvidence(`the primary has compacted revision ${revision}`);
    if (answer === 'future') return no(`the primary has not reached its revision ${revision}`);
    const isSame = rows.every((row, i) => {
      const [, read] = readsOf(row);
      return answer.digests[2 * i + 1] === digestOf(read, row.record ? 1 : 0, row.record);
    });
    return isSame ? YES : no(`it differs from the primary at revision ${revision}`);
  } catch (error) {
    return failedRead(errorText(error));
  }
}
