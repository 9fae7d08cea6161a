import type { Policy } from './types.ts';

/**
 * The policy of a pair for which the operator has decided nothing yet. It lets replication delete
 * keys, so it is no substitute for a policy that was lost.
 */
export const INITIAL_POLICY: Policy = {
  filter: undefined,
  prefix: undefined,
  skipsAuth: false,
  keepsForeign: false,
  history: undefined,
  followsFailback: false,
  servesOtherPairs: false,
};
