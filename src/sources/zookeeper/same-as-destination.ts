import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { retry } from '../../base/util/retry.ts';
import type { Context } from '../../config/context.ts';
import { openDestinationClient } from '../../config/destination-client.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { targetPages } from '../../mirror/writer/key-pages.ts';
import type { Checkpoint } from '../../mirror/writer/types.ts';
import type { Picture } from '../../storage/snapshot/snapshot-file.ts';
import { hex } from './packets.ts';
import { isAccountedFor, Survivors } from './same-history.ts';
import type { DataTree } from './tree.ts';

/**
 * Why a snapshot can't be of the ensemble that the destination was written from; undefined = it can. For a data directory that
 * was lost, when only keys are left to tell: nodes that are as old as the checkpoint have to be there, and what is there has to
 * be such a node, or one that was deleted since. Keys with a lease say nothing: they may have gone with it.
 *
 * Errors: those of openDestinationClient, the signal's reason.
 */
export async function findForeign(
  context: Context,
  snapshot: Picture,
  tree: DataTree,
  { index, keepsForeign = false }: Checkpoint,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { config, logger } = context;
  const client = await openDestinationClient(context);
  const filter = keyFilterOf(config);
  const there = new Set<number>();
  const survivors = new Survivors();
  try {
    const pages = targetPages({
      client: client.many,
      filter,
      after: '' as ByteString,
      keysOnly: false,
      retry: (what, attempt) => retry(attempt, { what, logger, signal }),
    });
    for await (const page of pages) {
      for (const [key, { value, lease }] of page) {
        const path = Buffer.from(filter.unmap(key), 'latin1');
        const node = tree.find(path);
        if (node !== undefined) there.add(node.place);
        // Others write beside us: only what is missing says something.
        if (lease !== 0n || keepsForeign) continue;
        survivors.count(node, index);
        const isOurs =
          node === undefined
            ? isAccountedFor(path, tree, index)
            : node.modified > index || tree.holds(path, value);
        if (!isOurs)
          return `${JSON.stringify(key)} of the destination was never so at ${hex(index)}`;
      }
    }
  } finally {
    client.close();
  }
  return survivors.divergence(index) ?? (await findMissing(snapshot, tree, index, filter, there));
}

async function findMissing(
  snapshot: Picture,
  tree: DataTree,
  index: number,
  filter: KeyFilter,
  there: ReadonlySet<number>,
): Promise<string | undefined> {
  for await (const rows of snapshot.rows()) {
    for (const { key, record } of rows) {
      if (record === undefined || record.lease !== 0n || record.modRevision > index) continue;
      const node = tree.find(Buffer.from(key, 'latin1'));
      const isReplicated = filter.map(key) !== undefined && node?.modified === record.modRevision;
      if (!isReplicated || there.has(node.place)) continue;
      return `${JSON.stringify(key)} is of transaction ${hex(record.modRevision)}, and the destination lacks it at ${hex(index)}`;
    }
  }
  return undefined;
}
