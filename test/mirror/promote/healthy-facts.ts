import type { ReadinessFacts } from '../../../src/mirror/promote/facts.ts';

/** A standby that has caught up with an idle primary. */
export const HEALTHY: ReadinessFacts = {
  isSourceAnswering: true,
  isWriting: true,
  lateWrites: 0,
  silentMs: 10,
  msSinceCaughtUp: 10,
  sourceCommitted: 100,
  received: 100,
  committed: 100,
  endedAt: undefined,
  missed: undefined,
  confirmed: 100,
  revision: 50,
  destinationRevision: 51,
  isConsistent: true,
  differences: undefined,
  held: [],
  leasesRaised: 0,
  leasesCutShort: 0,
};
