import type { Side } from '../../base/model/side.ts';
import { RETURNED } from '../../clusters/primary/record.ts';
import type { OldSourceStatus } from '../../status/old-source-status.ts';
import { isRehearsalOpen } from '../../status/rehearsal-status.ts';
import type { Status } from './status.ts';
import { hasOutcome } from './text/failback-text.ts';
import { activeSwitchover } from './text/switchover-text.ts';

/**
 * Where the pair stands, as far as this instance knows.
 *
 * - following: the source is the primary, and this instance replicates from it, or tries to.
 * - passive: the same, but another instance replicates.
 * - rehearsing: the source is the primary, and the standby is writable for a rehearsal.
 * - changing: a promotion, a switchover or an undo is moving the primary's role.
 * - promoted: the destination is the primary, and has no standby.
 * - superseded: another process has made the old primary a standby.
 * - unconnected: this process has seen nothing that confirms the roles.
 */
export type Situation =
  'following' | 'passive' | 'rehearsing' | 'changing' | 'promoted' | 'superseded' | 'unconnected';

/** What the probes need to know of the pair. It comes from the mode, never from a rendered status. */
export interface PairSituation {
  readonly situation: Situation;
  /** undefined unless the service's own work shows which cluster is the primary. */
  readonly primary: Side | undefined;
  readonly reversals: number;
  readonly clusterIds: Readonly<Record<Side, bigint | undefined>>;
  /** Changes with each operation. Nothing that was read in one stage may be used in the next. */
  readonly stage: string;
  /** undefined unless the old primary has been probed since a promotion. */
  readonly oldSource: OldSourceStatus['state'] | undefined;
}

/** @param facts the mode's, with the promotion */
export function pairSituationOf(facts: Status, reversals: number): PairSituation {
  const { phase, source, destination, direction, promotion, undo } = facts;
  const situation = situationOf(facts);
  const isFollowing = situation === 'following' && phase === 'replicating';
  const isSourcePrimary = isFollowing || situation === 'rehearsing';
  const idOf = (hex = '0'): bigint | undefined => BigInt(`0x${hex}`) || undefined;
  return {
    situation,
    primary: situation === 'promoted' ? 'destination' : isSourcePrimary ? 'source' : undefined,
    reversals,
    clusterIds: { source: idOf(source.cluster_id), destination: idOf(destination.cluster_id) },
    stage: [
      situation,
      reversals,
      direction?.source,
      promotion?.promoted_at,
      undo?.started_at,
    ].join(),
    oldSource: facts.old_source?.state,
  };
}

export function situationOf(status: Status): Situation {
  const { phase, ha, old_source, promotion, switchover, source, replicated_at } = status;
  if (status.outdated !== undefined) return 'superseded';
  if (phase === 'promoting') return promotion?.rehearsal ? 'following' : 'changing';
  if (phase === 'rehearsing' || (phase !== 'promoted' && isRehearsalOpen(status)))
    return 'rehearsing';
  if (isUndoing(status) || isSwitchingOver(status)) return 'changing';
  const failback = switchover?.failback;
  // From `seeding` on, the promoted cluster is the source.
  if (failback !== undefined && !hasOutcome(failback))
    return failback.step === 'seeding' ? 'following' : 'promoted';
  if (old_source?.state === 'standby') return 'superseded';
  if (phase === 'promoted' || ha?.promoted === true || old_source !== undefined) return 'promoted';
  if (phase === 'passive' && ha?.promoting) return 'changing';
  if (phase === 'passive') return ha?.writer === undefined ? 'unconnected' : 'passive';
  return source.cluster_id === '0' && replicated_at === undefined ? 'unconnected' : 'following';
}

/** True if the destination is still promoted, but the operator has sent clients back to the source. */
export function hasReturned({ primary_record }: Status): boolean {
  return primary_record?.problem === RETURNED;
}

export function isUndoing({ undo }: Status): boolean {
  // An undo that an error has ended leaves the standby promoted, as before.
  if (undo === undefined || (undo.interrupted && undo.error)) return false;
  return undo.step !== 'completed' && undo.step !== 'rolled-back';
}

export function isSwitchingOver({ switchover }: Status): boolean {
  return switchover?.pending === true || activeSwitchover(switchover) !== undefined;
}

export function askActive({ ha }: Status): string {
  const active = ha?.writer ? `, ${ha.writer.name}, at ${ha.writer.url}` : '';
  return `This instance is passive. Ask the active one${active}.`;
}
