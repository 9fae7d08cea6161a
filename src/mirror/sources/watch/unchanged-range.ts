import type { KeyRange } from '../../../base/model/ranges.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { PROXY_PAGE_BYTES } from '../../../etcd/client/grpc-proxy.ts';
import { fieldsOf } from '../../../watch/messages.ts';
import { walkKeys } from './key-walk.ts';
import { RangeReader } from './range-reader.ts';

/**
 * Returns true when a range has the same keys, with the same mod revisions, at two revisions of the
 * source. This replaces progress notifications behind a proxy. It reads every key of the range,
 * without values. Keys that were both created and deleted in between go unnoticed, but the
 * resulting state is the same.
 */
export async function isRangeUnchanged(
  client: Pick<EtcdClient, 'rangeBytes'>,
  range: KeyRange,
  [from, to]: readonly [number, number],
): Promise<boolean> {
  const [before, reader] = [new RangeReader(client, from), new RangeReader(client, to)];
  const { count } = await before.read(range, 1, true);
  let keys = 0;
  const pages = walkKeys(range, {
    reader,
    keysOnly: () => true,
    pageBytes: PROXY_PAGE_BYTES,
    retry: (_, attempt) => attempt(),
  });
  for await (const { rows } of pages) {
    if (rows.some(row => fieldsOf(row).modRevision > from)) return false;
    keys += rows.length;
  }
  // No key was written, so a different count means a delete. After a compaction, the readers have
  // used other revisions and prove nothing.
  return keys === count && before.compactions + reader.compactions === 0;
}
