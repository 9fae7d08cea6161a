// The parts of long outputs that the guides show.
import type { BlockOptions } from '../kit/guide.ts';

/** The three answers with which `status` begins. */
export const ANSWERS: BlockOptions = { excerpt: /^(Primary|Standby's data|Can fail over| {15}) / };

/** The result of a promotion, without its steps, warnings and details. */
export const PROMOTED: BlockOptions = { excerpt: /^Promoted|^Possible loss|primary now/ };

/** The result of a failback or switchover, without its plan and its progress. */
export const RESULT: BlockOptions = {
  excerpt: /^(\w+ complete|Switch |Saved |Restart |Update )/,
};

/** The tutorial shows only whether a role change has succeeded, and what etcdctl prints. */
export const HEADLINE: BlockOptions = {
  excerpt: /^(\w+ complete|Rehearsal started|The standby has caught|Confirmed|[\w/]+$)/,
};

/** The results of the last steps of a guide, and the verdict of `status`. */
export const VERDICT: BlockOptions = {
  excerpt: /^(The standby has caught|Confirmed|No differences|Primary {2}|Can fail over|[✓!✗] )/,
};
