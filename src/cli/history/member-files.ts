import { SyncerError } from '../../base/errors/errors.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { printable } from '../../base/util/printable.ts';
import { formatCountOf } from '../../base/util/units.ts';
import type { Target } from '../../history/replay/target.ts';
import type { Timeline } from '../../history/replay/timeline.ts';
import { type WalOptions, walTimeline } from '../../history/replay/wal-timeline.ts';
import type { Restored } from '../../history/restore/restore.ts';
import { printNote } from '../terminal/command-io.ts';
import type { StandbyMember } from '../terminal/shell-commands.ts';
import type { Origin } from './origin.ts';

/* What --from-wal makes of an etcd member's files, and what `restore` says about them. */

export async function openMemberFiles(
  path: string,
  options: WalOptions,
): Promise<{ readonly origin: Origin; readonly timelines: Timeline[] }> {
  const timeline = await walTimeline(path, options);
  const { database, damage } = timeline.memberFiles ?? {};
  if (damage !== undefined)
    printNote(`${damage}\nReading ${database ? 'its previous commit' : 'the WAL alone'} instead.`);
  const origin: Origin = {
    kind: 'wal',
    path,
    snapshot: database?.path,
    commit: database?.commit,
    damage,
  };
  return { origin, timelines: [timeline] };
}

/** The latest data is that before a gap, since nothing after it can be replayed. */
export function reachableTarget(target: Target, timelines: readonly Timeline[]): Target {
  const files = timelines.at(-1)?.memberFiles;
  if (files?.gap === undefined || Number.isFinite(target.at)) return target;
  return { kind: 'index', at: files.lastIndex };
}

/** @param reasons from `reasonsForLoss` */
export function describeMemberFiles(
  { kind, path, snapshot, commit }: Origin,
  { memberFiles }: Timeline,
  reasons: readonly string[] | undefined,
): string[] {
  if (kind !== 'wal') return [];
  const part = commit === 'previous' ? 'the previous commit of ' : '';
  const used =
    snapshot === undefined
      ? `It was built from the WAL in ${path} alone, which begins with the cluster.`
      : `It was built from ${part}${snapshot}, and the WAL in ${path}.`;
  const unverified = `${snapshot} has no checksums, so a value that a disk fault has changed in it is not noticed.`;
  const caveats = memberFiles?.database?.hasHash === false ? [unverified] : [];
  const warnings = (reasons ?? []).map(
    reason => `Warning: later writes may be missing: ${reason}.`,
  );
  const complete =
    "No write in that WAL is missing, and it is from the cluster's only voting member.";
  return [used, ...caveats, ...(reasons?.length === 0 ? [complete] : warnings)].map(printable);
}

/**
 * Returns the member whose files were restored, if it was the only voter. Of several, some may be
 * lost for good, or be a replica's virtual members, so the operator must name them.
 */
export function soleMember({ timeline, voters }: Restored): readonly StandbyMember[] | undefined {
  const isKnown = voters.every(({ name, peerUrls }) => name !== '' && peerUrls.length > 0);
  return timeline.memberFiles && voters.length === 1 && isKnown ? voters : undefined;
}

/** Throws WAL_DAMAGED, so that a script does not take the file that was written for a complete one. */
export function requireNoGap({ timeline, revision }: Restored, target: Target): void {
  const gap = timeline.memberFiles?.gap;
  if (gap === undefined || Number.isFinite(target.at)) return;
  const text = `the snapshot was written and can be used, but may lack writes after revision ${revision}: ${gap}`;
  throw new SyncerError('WAL_DAMAGED', text);
}

/** Returns undefined unless the latest data of a member was restored. */
export function reasonsForLoss(
  { timeline, voters }: Restored,
  target: Target,
): string[] | undefined {
  if (timeline.memberFiles === undefined || Number.isFinite(target.at)) return undefined;
  const { gap } = timeline.memberFiles;
  const real = voters.filter(member => !isVirtual(member)).length;
  const reasons = gap === undefined ? [] : [gap];
  if (real > 1) {
    const others = formatCountOf(real - 1, 'other voting member');
    reasons.push(`the cluster had ${others}, whose files may reach a higher revision`);
  }
  if (real < voters.length) reasons.push('the cluster was a standby, so its primary may be ahead');
  return reasons;
}
