/** The standby has become the primary. */
export interface Promoted {
  readonly kind: 'promotion';
}

/** The standby is writable for a test. The source is still the primary, and keeps its learner. */
export interface Rehearsing {
  readonly kind: 'rehearsal';
  /** Unix time. It identifies the rehearsal in every record. */
  readonly startedMs: number;
}

/** Why replication to the standby has ended. Both kinds give the standby a leader of its own. */
export type EndReason = Promoted | Rehearsing;

export const PROMOTED: Promoted = { kind: 'promotion' };

export function rehearsingSince(startedMs: number): Rehearsing {
  return { kind: 'rehearsal', startedMs };
}

/** Real promotions have no identity, so any two of them match. */
export function isSameEndReason(a: EndReason, b: EndReason | undefined): boolean {
  if (a.kind === 'promotion') return b?.kind === 'promotion';
  return b?.kind === 'rehearsal' && a.startedMs === b.startedMs;
}
