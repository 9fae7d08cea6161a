import type { PromotionStep } from '../../base/model/promotion-step.ts';

/* The steps that the records store and the state table names. See also undo.ts and switchover.ts. */

export const ADOPTION_STEPS = [
  'reserving',
  'adopting',
  'fencing',
  'checking',
  'saving',
  'preparing',
] as const;
export type AdoptionStep = (typeof ADOPTION_STEPS)[number];

export const FAILBACK_STEPS = ['adopting', 'fencing', 'saving', 'seeding'] as const;
export type FailbackStep = (typeof FAILBACK_STEPS)[number];

export type ReplicaPromotionStep = Exclude<
  PromotionStep,
  | 'measuring'
  | 'writing keys once more'
  | 'raising the raft index'
  | 'giving leases their own lifetimes'
  | 'ending our keepalives'
  | 'settling leases'
>;
