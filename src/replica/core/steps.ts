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
