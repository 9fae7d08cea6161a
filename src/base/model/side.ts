export const SIDES = ['source', 'destination'] as const;

/** One of a pair's two clusters, in the current direction of replication. */
export type Side = (typeof SIDES)[number];
