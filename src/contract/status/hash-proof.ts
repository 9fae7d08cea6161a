import { formatSeconds } from '../../base/util/units.ts';

/** A compaction of the primary, which the standby's members have repeated. */
export interface Compaction {
  readonly revision: number;
  readonly age_seconds: number;
  /** The time between the previous compaction and this one, if both were seen. */
  readonly interval_seconds?: number | undefined;
}

/** What has shown that a replica has the primary's keys and values. */
export type HashProof =
  { readonly kind: 'present-hash' } | ({ readonly kind: 'compaction-hash' } & Compaction);

export function describeProof(proof: HashProof): string {
  const compared = 'The keys and values were compared by their hash';
  if (proof.kind === 'present-hash') return `${compared}.`;
  return `${compared} at the compaction of revision ${proof.revision}, ${formatSeconds(proof.age_seconds)} ago, and by the changes since.`;
}
