import type { PromotionFacts, PromotionStatus } from '../../server/promotion/types.ts';
import { highestRevision, unapplied } from './revisions.ts';

/** The part of a promotion's status that says how far both clusters have got. */
export function positionsOf(facts: PromotionFacts) {
  return {
    source_answers: facts.isSourceAnswering,
    source_silent_seconds:
      facts.silentMs === undefined ? undefined : Math.round(facts.silentMs) / 1_000,
    received: facts.received,
    committed: facts.committed,
    confirmed: facts.confirmed,
    unapplied: unapplied(facts),
    revision: facts.revision,
    highest_revision: Math.max(
      highestRevision(facts),
      facts.reported?.revision ?? facts.revision + (facts.missed ?? 0),
    ),
    destination_revision: facts.destinationRevision,
  } satisfies Partial<PromotionStatus>;
}
