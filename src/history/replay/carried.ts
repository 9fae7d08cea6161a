import * as z from 'zod';
import type { StateReader } from '../../base/model/changes.ts';
import { decodeJson, NATURAL } from '../../base/util/stored-json.ts';
import { type Element, elementOf } from '../../etcd/bbolt/database-writer.ts';
import { BucketName } from '../../storage/snapshot/schema.ts';
import type { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import {
  decodeAlarms,
  decodeMembership,
  encodeAlarms,
  encodeMembership,
} from '../../storage/state/meta-codec.ts';
import { damaged } from '../store/damaged.ts';

/*
 * A rolled base is a restored snapshot, and thus has no members and alarms. The next replay needs
 * them, so they are "carried" as JSON in a row of the `meta` bucket, which etcd ignores.
 */

const ROW_KEY = Buffer.from('syncerHistory');

const UNCERTAINTY = z.object({
  count: NATURAL,
  /** The latest of them, each with the revision after it. */
  entries: z.array(z.object({ index: NATURAL, revision: NATURAL, reason: z.string() })),
});

/** The entries that a result depends on, and whose outcome is uncertain. */
export type Uncertainty = Readonly<z.infer<typeof UNCERTAINTY>>;

export interface Carried extends Pick<StateReader, 'alarms' | 'membership'> {
  readonly uncertain: Uncertainty;
}

const CARRIED = z.object({
  alarms: z.string().transform(decodeAlarms),
  membership: z.string().transform(decodeMembership),
  uncertain: UNCERTAINTY,
});

/** Its key sorts after those of etcd's own rows in a restored snapshot. */
export function carriedRow({ alarms, membership, uncertain }: Carried): Element {
  const fields = {
    alarms: encodeAlarms(alarms),
    membership: encodeMembership(membership),
    uncertain,
  };
  return elementOf(ROW_KEY, Buffer.from(JSON.stringify(fields)));
}

/** Returns undefined for a snapshot that etcd has written. */
export async function readCarried(snapshot: SnapshotFile): Promise<Carried | undefined> {
  // A cluster that was restored from a base keeps the row, which is then outdated.
  if (snapshot.meta.membership.members.size > 0) return undefined;
  for await (const leaf of snapshot.leaves(BucketName.Meta)) {
    for (let i = 0; i < leaf.count; i += 1) {
      if (!leaf.key(i).equals(ROW_KEY)) continue;
      const carried = decodeJson(CARRIED, leaf.value(i));
      if (carried === undefined) throw damaged(snapshot.path, `the row ${ROW_KEY} is invalid`);
      return carried;
    }
  }
  return undefined;
}

/** True unless etcd has written the snapshot. */
export async function isComputed(snapshot: SnapshotFile): Promise<boolean> {
  return (await readCarried(snapshot)) !== undefined;
}

/** A computed base lacks alarms, which decide the outcome of later entries, and may rest on a guess. */
export async function isExactBase(snapshot: SnapshotFile): Promise<boolean> {
  const carried = await readCarried(snapshot);
  if (carried === undefined) return true;
  const { alarms, runtimeApplier } = carried.alarms;
  return alarms.length === 0 && runtimeApplier === 'normal' && carried.uncertain.count === 0;
}
