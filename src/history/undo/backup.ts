import { required } from '../../base/util/required.ts';
import { leaseTtlsIn } from '../../storage/snapshot/snapshot-leases.ts';
import type { Timeline } from '../replay/timeline.ts';
import { keysAt } from './compacted-writes.ts';
import { type KnownWrite, type PlanOptions, RevertPlan } from './plan.ts';
import { findSpan } from './span.ts';

export interface BackupPlan {
  readonly plan: RevertPlan;
  /** The selected keys that the backup shows as deleted. They are not part of the plan. */
  readonly deletedBefore: number;
}

/**
 * Plans to put the selected keys back as a backup has them, as if all had been deleted just after
 * it. A key with another value therefore counts as changed since, and a newer key is left alone.
 */
export async function planFromBackup(
  backup: Timeline,
  options: Omit<PlanOptions, 'timelines' | 'span'>,
): Promise<BackupPlan> {
  const end = required(backup.rowsUpTo, "a snapshot's revision");
  const { selection, workspace, deletionBegan = end + 1 } = options;
  const { isSelected = () => true } = selection;
  let deletedBefore = 0;
  async function* deletes(): AsyncGenerator<KnownWrite> {
    for await (const [key, previous] of keysAt(backup, end, isSelected, workspace.signal)) {
      if (previous === undefined) deletedBefore += 1;
      else yield { key, revision: end + 1, selected: { previous, record: undefined } };
    }
  }
  const ttls = await leaseTtlsOf(backup);
  const timelines = [backup];
  const input = { timelines, span: await findSpan(timelines, {}), deletionBegan };
  const plan = await RevertPlan.of({ ...options, ...input }, deletes(), end);
  for (const [id, ttl] of ttls) plan.leaseTtls.set(id, ttl);
  return { plan, deletedBefore };
}

async function leaseTtlsOf(backup: Timeline): Promise<Map<bigint, number>> {
  await using input = await backup.open(backup.start);
  return await leaseTtlsIn(required(input.snapshot, 'a snapshot'));
}
